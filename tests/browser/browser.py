"""Debian's headless Chromium as a user of the console, who finds elements by role and name.

Programs that import this call alone() first."""
import contextlib
import functools
import os
import re
import sys
import tempfile

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path.append(os.path.join(HERE, "..", "integration"))

from cluster import Failed, expect, need_program, patient, wait_until, with_modules  # noqa: E402

with_modules(["selenium"], ["selenium"])

from selenium import webdriver  # noqa: E402
from selenium.common import exceptions  # noqa: E402
from selenium.webdriver import Keys  # noqa: E402
from selenium.webdriver.chrome.service import Service  # noqa: E402

FLAGS = ("--headless", "--disable-gpu", "--disable-dev-shm-usage", "--disable-extensions", "--hide-scrollbars", "--lang=en-US",
         "--no-sandbox",  # it cannot start as root, and the pages are our own
         "--disable-background-networking", "--disable-component-update", "--disable-sync", "--no-first-run", "--no-proxy-server",
         "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1, EXCLUDE localhost", "--disable-lcd-text", "--font-render-hinting=none",
         "--disable-features=WebUIOmniboxPopup,WebUIOmniboxAimPopup",  # renderers for an address bar that nobody sees
         "--force-prefers-reduced-motion", "--disable-smooth-scrolling", "--enable-blink-features=ComputedAccessibilityInfo")
# The page changed between finding an element and using it.
MOVED = (exceptions.StaleElementReferenceException, exceptions.ElementClickInterceptedException, exceptions.ElementNotInteractableException)
WAIT_SECONDS = 30


def script(name):
    with open(os.path.join(HERE, name), encoding="utf-8") as file:
        return file.read()


class Browser:
    """with Browser(cluster) as page: page.sign_in(); page.click("link", "Streams")"""

    def __init__(self, cluster):
        self.cluster = cluster
        self.url = cluster.env["WEIR_CONSOLE_URL"].rstrip("/")
        self.keys_only = False
        self.tolerated = None
        self.home = tempfile.TemporaryDirectory(prefix="weir-browser-", dir="/tmp", ignore_cleanup_errors=True)  # short, for its sockets
        options = webdriver.ChromeOptions()
        options.binary_location = need_program("chromium", "--tests")
        options.ignore_local_proxy_environment_variables()
        for flag in FLAGS:
            options.add_argument(flag)
        options.set_capability("goog:loggingPrefs", {"browser": "ALL"})
        env = dict(os.environ, HOME=self.home.name, TMPDIR=self.home.name)
        self.driver = webdriver.Chrome(service=Service(need_program("chromedriver", "--tests"), env=env), options=options)
        self.driver.set_script_timeout(patient(60))
        self.devtools("Page.addScriptToEvaluateOnNewDocument", source=script("probe.js"))
        self.devtools("Browser.setDownloadBehavior", behavior="allow", downloadPath=os.path.join(self.home.name, "downloads"))
        self.resize(1440, 900)

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.driver.quit()
        self.home.cleanup()

    def devtools(self, command, **parameters):
        return self.driver.execute_cdp_cmd(command, parameters)

    def js(self, expression, *arguments):
        return self.driver.execute_script(f"return {expression}", *arguments)

    def resize(self, width, height, scale=1):
        self.devtools("Emulation.setDeviceMetricsOverride", width=width, height=height, deviceScaleFactor=scale, mobile=False)

    def theme(self, name):
        self.devtools("Emulation.setEmulatedMedia", features=[{"name": "prefers-color-scheme", "value": name}])
        self.wait(lambda: self.js("document.documentElement.dataset.theme") == name, f"the theme is not {name}")

    def wait(self, condition, sentence, seconds=WAIT_SECONDS):
        def attempt():
            with contextlib.suppress(*MOVED):
                return condition()
        return wait_until(attempt, seconds, lambda: f"{sentence}; {self.driver.current_url} shows {self.text()[:1500]!r}", every=0.2)

    def load(self, url):
        self.driver.get("about:blank")
        self.driver.get(url)

    def sign_in(self):
        self.load(re.search(r"http\S+", self.cluster.local("console"))[0])
        self.see("Live,")

    def submit_key(self, key_id, secret):
        self.fill({"Access key ID": key_id, "Secret access key": secret})
        self.click("button", "Sign in")

    def sign_in_with(self, key_id, secret):
        self.driver.get("about:blank")
        self.devtools("Network.clearBrowserCookies")
        self.driver.get(self.url)
        self.submit_key(key_id, secret)
        self.find("link", "Overview")

    def go(self, path):
        """As a link within the console does. Returns when nothing is loading."""
        self.js("probe.go(arguments[0])", path)
        self.settle()

    def settle(self):
        self.wait(lambda: self.js("probe.settled()"), "the page keeps loading")

    def find(self, role, name):
        """In the open dialog if there is one. A name that ends with * is a prefix."""
        return self.wait(lambda: self.js("probe.find(...arguments)", role, name), f"there is no {role} '{name}'")

    def text(self, *element):
        return self.js("(arguments.length ? probe.find(...arguments) : document.body)?.innerText ?? ''", *element)

    def see(self, text, *element, seconds=WAIT_SECONDS):
        self.wait(lambda: text in self.text(*element), f"{text!r} does not appear in {element or 'the page'}", seconds)

    def rows(self, table):
        """Each row as texts by column title."""
        return self.js("probe.rows(arguments[0])", table)

    def see_row(self, table, cells):
        self.wait(lambda: any(cells.items() <= row.items() for row in self.rows(table)), f"{table} has no row with {cells}")

    def press(self, *keys, holding=None):
        chain = webdriver.ActionChains(self.driver)
        (chain.key_down(holding).send_keys(*keys).key_up(holding) if holding else chain.send_keys(*keys)).perform()

    def tab_to(self, element):
        for _ in range(80):
            key = self.js("probe.keyTowards(arguments[0])", element)
            if not key:
                return
            self.press(Keys.DOWN if key == "down" else Keys.TAB, holding=Keys.SHIFT if key == "back" else None)
        raise Failed(f"the keyboard does not reach '{element.accessible_name}'")

    def activate(self, locate, what):
        def attempt():
            element = locate()
            if not element or element.get_dom_attribute("aria-disabled") == "true":
                return False
            if self.keys_only:
                self.tab_to(element)
                self.press(Keys.ENTER)
            else:
                element.click()
            return True
        self.wait(attempt, f"{what} cannot be used")

    def click(self, role, name):
        self.activate(lambda: self.js("probe.find(...arguments)", role, name), f"the {role} '{name}'")

    def open_row(self, table, text=""):
        self.activate(lambda: self.js("probe.rowLink(...arguments)", table, text), f"the row of {table} with {text!r}")

    def fill(self, fields):
        for name, value in fields.items():
            field = self.find("field", name)
            if self.keys_only:
                self.tab_to(field)
            else:
                self.js("arguments[0].focus()", field)
            if field.tag_name == "select":
                self.press(value)
            else:
                self.press("a", holding=Keys.CONTROL)
                self.devtools("Input.insertText", text=value)

    def submit(self, verb):
        self.click("button", verb)
        self.wait(lambda: not self.js("document.querySelector('dialog')"), f"'{verb}' does not succeed")

    def change(self, button, fields=None, asks=None):
        """Opens the dialog of a change, fills it in and submits it. `asks` is a part of the question that its command then has."""
        self.click("button", button)
        self.find("dialog", "*")
        self.fill(fields or {})
        verb = button.split()[0]
        if asks:
            self.click("button", verb)
            self.see(asks, "dialog", "*")
        self.submit(f"Yes, {verb.lower()}" if asks else verb)

    def drag(self, element, start, end):
        """Across an element, between two shares of its width."""
        left, right = (int((share - 0.5) * element.size["width"]) for share in (start, end))
        chain = webdriver.ActionChains(self.driver).move_to_element_with_offset(element, left, 0).click_and_hold()
        chain.move_to_element_with_offset(element, right, 0).release().perform()

    def download(self):
        folder = os.path.join(self.home.name, "downloads")
        os.makedirs(folder, exist_ok=True)
        self.click("link", "Download")

        def finished():
            names = os.listdir(folder)
            return len(names) == 1 and not re.search(r"^\.|\.crdownload$", names[0]) and os.path.join(folder, names[0])
        path = self.wait(finished, "nothing is downloaded")
        with open(path, "rb") as file:
            os.unlink(path)
            return file.read()

    def tolerate(self, pattern):
        """For the rest of the case: failed requests that it provokes, which Chromium logs by itself."""
        self.tolerated = pattern

    def check_log(self):
        """Exceptions and violations of the content security policy are in the log, too."""
        messages = [entry["message"] for entry in self.driver.get_log("browser")
                    if not (entry["source"] == "network" and self.tolerated and re.search(self.tolerated, entry["message"]))]
        expect(not messages, f"the browser logged {messages[:5]}")

    def run_case(self, case):
        self.keys_only, self.tolerated = False, None
        try:
            self.driver.get_log("browser")
            self.resize(1440, 900)
            self.sign_in()
            said = case(self)
            self.check_log()
            return said
        except exceptions.WebDriverException as problem:
            raise Failed(f"{type(problem).__name__}: {problem.msg}") from problem
        finally:
            self.driver.get("about:blank")

    def cases(self, *functions):
        """For run_all(). Each function gets this browser, signed in as the administrator."""
        return [(function.__name__, functools.partial(self.run_case, function)) for function in functions]
