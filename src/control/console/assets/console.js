// What every page does: the menu, the theme, copying, signing out.

import { post } from "./forms.js";
import { complain } from "./live.js";
import "./modules.js";
import "./search.js";

const YEAR = 365 * 24 * 3600;

const clicks = {
  "#open-menu"(button) {
    button.ariaExpanded = button.ariaExpanded !== "true";
    scrollTo(0, 0);
  },

  "#theme"() {
    const { dataset } = document.documentElement;
    const usual = matchMedia("(prefers-color-scheme: dark)").matches ? "dark" : "light";
    dataset.theme = (dataset.theme ?? usual) === "dark" ? "light" : "dark";
    // Who goes back to the system's theme follows the system again.
    const seconds = dataset.theme === usual ? 0 : YEAR;
    const attributes = `Path=/_console/; SameSite=Lax; Max-Age=${seconds}`;
    document.cookie = `turnpike-console-theme=${dataset.theme}; ${attributes}`;
  },

  "[data-copy]"(button) {
    // `navigator.clipboard` is not there without HTTPS.
    getSelection().selectAllChildren(button.previousElementSibling);
    if (document.execCommand("copy")) button.textContent = "Copied";
    setTimeout(() => (button.textContent = "Copy"), 2000);
  },

  async "[data-sign-out]"() {
    const response = await post("/_console/sign-out", {}).catch(() => null);
    if (response?.ok || response?.status === 401) location.assign("/_console/sign-in");
    else complain("Sign-out failed. Reload the page and try again.");
  },
};

document.addEventListener("click", ({ target }) => {
  for (const [selector, act] of Object.entries(clicks)) {
    const button = target.closest(selector);
    if (button) act(button);
  }
});

const chosen = document.querySelector(".tree [aria-current]");
chosen?.closest(".tree").scrollTo(0, chosen.offsetTop - 160);
