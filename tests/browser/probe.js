// Runs in every page before its own scripts, and answers the questions of browser.py.
{
  const CANDIDATES = {
    button: "button, summary",
    link: "a",
    field: "input, select, textarea",
    table: "table",
    list: "ol, ul",
    heading: "h1",
    region: "section, aside, main",
    dialog: "dialog",
    image: "[role=img]",
    option: "[role=option]",
  };
  const scope = () => document.querySelector("dialog[open]") ?? document.body;
  const shown = (selector) =>
    [...document.querySelectorAll(selector)].filter((one) => scope().contains(one) && one.checkVisibility());
  const describe = (element) => element.outerHTML.slice(0, 120);
  const frame = () => new Promise((resolve) => requestAnimationFrame(() => setTimeout(resolve)));

  new PerformanceObserver((entries) => {
    for (const { name } of entries.getEntries()) {
      if (new URL(name).origin !== location.origin) console.error(`a request to another origin: ${name}`);
    }
  }).observe({ type: "resource" });

  // Contrast as WCAG 2 defines it.
  const channels = (color) => color.match(/[\d.]+/g).map(Number);
  const linear = (value) => (value <= 10 ? value / 255 / 12.92 : ((value / 255 + 0.055) / 1.055) ** 2.4);
  const luminance = (color) =>
    [0.2126, 0.7152, 0.0722].reduce((sum, weight, i) => sum + weight * linear(channels(color)[i]), 0.05);
  const contrast = (a, b) => Math.max(luminance(a) / luminance(b), luminance(b) / luminance(a));
  const background = (element) => {
    const color = getComputedStyle(element).backgroundColor;
    return channels(color)[3] === 0 ? background(element.parentElement) : color;
  };
  const hasText = (element) => [...element.childNodes].some((node) => node instanceof Text && node.data.trim());

  window.probe = {
    find(role, name) {
      const fits = (text) => (name.endsWith("*") ? text.startsWith(name.slice(0, -1)) : text === name);
      return shown(CANDIDATES[role]).find((element) => fits(element.computedName.trim()));
    },

    rows(name) {
      const [head, ...rows] = [...(probe.find("table", name)?.rows ?? [])].filter((row) => row.cells.length);
      const entry = (cell, i) => [head.cells[i].textContent, cell.textContent];
      return rows.map((row) => Object.fromEntries([...row.cells].map(entry)));
    },

    rowLink(name, text) {
      const rows = [...(probe.find("table", name)?.tBodies[0].rows ?? [])];
      return rows.find((row) => row.textContent.includes(text))?.querySelector("a");
    },

    keyTowards(element) {
      const focused = document.activeElement;
      if (focused === element) return null;
      if (element.tabIndex < 0 && element.closest("tbody")?.contains(focused)) return "down";
      return focused.compareDocumentPosition(element) & Node.DOCUMENT_POSITION_PRECEDING ? "back" : "tab";
    },

    go(path) {
      document.querySelector("dialog")?.close();
      history.pushState(null, "", path);
      dispatchEvent(new PopStateEvent("popstate"));
      scrollTo(0, 0);
    },

    async settled() {
      await frame();
      await frame();
      return !document.querySelector("[aria-busy], .plot:empty, .editor:empty");
    },

    unnamed() {
      const controls = shown("a, button, input, select, textarea, table, canvas");
      return controls.filter((one) => !one.computedName).map(describe);
    },

    faint() {
      const texts = shown("*").filter((element) => hasText(element) || element.matches("input, select"));
      const bordered = shown("input, select, .field, .field textarea, .button, [aria-pressed=true]").filter(
        (element) => getComputedStyle(element).borderTopWidth !== "0px",
      );
      return [
        ...texts.filter((one) => contrast(getComputedStyle(one).color, background(one)) < 4.5),
        ...bordered.filter((one) => contrast(getComputedStyle(one).borderTopColor, background(one.parentElement)) < 3),
      ].map(describe);
    },

    /** Signs that data became more than text. */
    injected() {
      const foreignLinks = [...document.links].filter((link) => link.origin !== location.origin);
      return [
        ...[...document.body.querySelectorAll("script, img, iframe, [onerror]"), ...foreignLinks].map(describe),
        ...(document.body.innerText.match(/.{0,40}[\0\u202e]/g) ?? []),
        ...(window.ran ? ["a script ran"] : []),
        ...Object.keys(Object.prototype),
      ];
    },
  };
}
