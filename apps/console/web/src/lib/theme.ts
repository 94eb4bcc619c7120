import { createStore, savedStore } from "./store";

/** "system", "light" or "dark". */
export const themeChoice = savedStore("localStorage", "theme", "system");

const systemIsDark = matchMedia("(prefers-color-scheme: dark)");

function applyTheme() {
  const system = systemIsDark.matches ? "dark" : "light";
  document.documentElement.dataset.theme = themeChoice.get() === "system" ? system : themeChoice.get();
  const style = getComputedStyle(document.documentElement);
  const known = new Map<string, string>();
  return (token: string) => {
    const color = known.get(token) || style.getPropertyValue(`--${token}`).trim();
    known.set(token, color);
    return color;
  };
}

export type Palette = ReturnType<typeof applyTheme>;

/** The colours of tokens.css as #rrggbb, for canvases. Changes with the theme, and when the font has loaded. */
export const palette = createStore(applyTheme());

const update = () => palette.set(applyTheme());
themeChoice.subscribe(update);
systemIsDark.addEventListener("change", update);
document.fonts.addEventListener("loadingdone", update);
