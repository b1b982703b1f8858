// Adds copy buttons to code, addresses and API keys. Pages work without this script.

/** Time for which a button shows its result, in milliseconds. */
const CONFIRMATION = 2000;

/**
 * Copies the text of an element. If that is not allowed, the text stays selected.
 * @param {Element} source
 * @returns {Promise<boolean>}
 */
async function copy(source) {
  try {
    await navigator.clipboard.writeText(source.textContent ?? "");
    return true;
  } catch {
    // Browsers offer the clipboard only to sites with TLS.
    getSelection()?.selectAllChildren(source);
    return document.execCommand("copy");
  }
}

for (const source of document.querySelectorAll(".ref-code, .ref-address code, .key-value")) {
  const button = document.createElement("button");
  button.type = "button";
  button.className = "copy";
  button.textContent = "Copy";
  button.ariaLive = "polite";
  button.addEventListener("click", async () => {
    button.textContent = (await copy(source)) ? "Copied" : "Selected";
    setTimeout(() => (button.textContent = "Copy"), CONFIRMATION);
  });
  if (source.matches("pre")) {
    const frame = document.createElement("div");
    frame.className = "copy-frame";
    source.replaceWith(frame);
    frame.append(source);
  }
  source.after(button);
}
