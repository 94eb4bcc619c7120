#!/usr/bin/env python3
"""People sign in to the console in Chromium, through a real OpenID Connect provider.

usage: sign_on.py --bin DIR"""
import functools
import os
import pathlib
import sys

from browser import Browser
from cluster import VENV, Cluster, alone, arguments_of, expect, run_all
from glewlwyd import PASSWORD, Glewlwyd
from integration.markdown import section  # Debian has a module markdown too

PAGE = "docs/operating/single-sign-on.md"
CLIENT, SECRET = "weir-console", "the-clients-secret"


def begin(page, path="/"):
    """As somebody new, whom neither the console nor the provider knows."""
    page.driver.get("about:blank")
    page.devtools("Network.clearBrowserCookies")
    page.driver.get(page.url + path)
    page.click("button", "Sign in with localhost:*")


def at_the_provider(page, name):
    """Its login form, and its question for consent."""
    page.fill({"Login": name, "Password": PASSWORD})
    page.click("button", "OK")
    page.click("field", "Email")
    page.click("button", "Grant access")
    go_on(page)


def go_on(page):
    page.see("Connection to Weir")
    page.activate(lambda: page.js("document.querySelector('button[title^=Continue]')"), "the button 'Continue'")


def a_link_leads_through_the_provider(page):
    begin(page, "/streams/orders?match=hello")
    at_the_provider(page, "ann")
    page.see("admin/ann@example.org")
    page.see("hello, ann")
    expect(page.driver.current_url == page.url + "/streams/orders?match=hello", f"it ends at {page.driver.current_url}")
    page.go("/streams")
    page.change("Create stream", {"Name": "by-ann"})
    expect("ann@example.org" in page.cluster.run("weirctl", "events").stdout, "the event does not name her")


def she_signs_out_and_chooses_a_role(page):
    page.click("button", "admin/ann@example.org")
    page.click("button", "Sign out")
    page.click("button", "Choose a role")
    page.fill({"Role to sign in with": "reader"})
    page.click("button", "Sign in with localhost:*")
    go_on(page)
    page.see("reader/ann@example.org")


def another_group_gets_another_role(page):
    begin(page, "/streams")
    at_the_provider(page, "bob")
    page.see("reader/bob@example.org")
    page.see_row("Streams", {"Name": "orders"})
    expect("payroll" not in page.text(), "he sees another team's stream")


def a_stranger_is_told_why(page):
    begin(page)
    at_the_provider(page, "eve")
    page.see("no role for your groups")
    page.see("sales")
    page.click("button", "Sign in as someone else")
    page.wait(lambda: "prompt=login" in page.driver.current_url, "the provider is not told to ask again")


def a_foreign_code_is_not_used(page):
    page.load(page.url + "/sign-in/callback?code=a&state=b")
    page.see("did not begin in this tab")
    page.click("button", "Sign in with localhost:*")
    page.see("Glewlwyd")
    page.driver.get(page.url + "/sign-in/callback?error=access_denied&error_description=<b>no</b>")
    page.see("access_denied: <b>no</b>")


def a_key_still_works(page):
    page.load(page.url)
    page.click("button", "Use an access key")
    page.submit_key(page.cluster.env["AWS_ACCESS_KEY_ID"], page.cluster.env["AWS_SECRET_ACCESS_KEY"])
    page.find("link", "Overview")


def set_up(cluster, provider):
    """With the manual's commands and settings."""
    provider.add_client(CLIENT, SECRET, cluster.env["WEIR_CONSOLE_URL"].rstrip("/") + "/sign-in/callback")
    for name, groups in ("ann", ["developers", "platform"]), ("bob", ["developers"]), ("eve", ["sales"]):
        provider.add_person(name, groups)
    for stream in "orders", "payroll":
        cluster.create(stream, 1)
    cluster.run("weir", "put", "orders", stdin="hello, ann\n")
    commands, settings = (block.text.replace("login.example.com", provider.issuer.removeprefix("https://"))
                          for block in section(PAGE, "People in the console"))
    cluster.run("bash", "-ec", commands.replace(f"--audience {CLIENT}", f"--audience {CLIENT} --provider-ca {provider.ca_file}"),
                env=cluster.env | {"PATH": f"{cluster.bin}:{VENV}/bin:{os.environ['PATH']}"})
    secret = pathlib.Path(cluster.dir, "client-secret")
    secret.write_text(SECRET + "\n")
    cluster.configure("console-1", settings.replace("/etc/weir/oidc-secret", str(secret)) + f"oidc-ca-file = {provider.ca_file}")


def main():
    arguments = arguments_of(__doc__)
    alone()
    with Glewlwyd() as provider, Cluster(arguments.bin, controllers=1, console=True) as cluster, Browser(cluster) as page:
        set_up(cluster, provider)
        page.devtools("Security.setIgnoreCertificateErrors", ignore=True)  # of the provider, for the browser only
        return run_all([(case.__name__, functools.partial(case, page)) for case in (
            a_link_leads_through_the_provider, she_signs_out_and_chooses_a_role, another_group_gets_another_role, a_stranger_is_told_why,
            a_foreign_code_is_not_used, a_key_still_works)])


if __name__ == "__main__":
    sys.exit(main())
