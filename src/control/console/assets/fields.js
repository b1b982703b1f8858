// The state of single form fields: exact text, dependent choices, and errors.

/**
 * The last string that was put into each text area. A text area changes line endings.
 * @type {WeakMap<HTMLTextAreaElement, string>}
 */
const originals = new WeakMap();

/** @param {string} text */
const normalized = (text) => text.replace(/\r\n?/g, "\n").replaceAll("\0", "\uFFFD");

/**
 * The content of a text area, with its original line endings.
 * @param {HTMLTextAreaElement} area
 * @returns {string}
 */
export function textOf(area) {
  const exact = originals.get(area) ?? JSON.parse(area.dataset.exact ?? '""');
  return normalized(exact) === normalized(area.value) ? exact : area.value;
}

/**
 * Sets the content of a text area, as if the user had typed it.
 * @param {HTMLTextAreaElement} area
 * @param {string} text
 */
export function setText(area, text) {
  originals.set(area, text);
  area.value = text;
  area.dispatchEvent(new Event("input", { bubbles: true }));
}

/**
 * Makes a field a list of choices, or a text input if there are no choices.
 * @param {HTMLFieldSetElement} field
 * @param {string[]} choices
 * @returns {boolean} whether the field has changed
 */
export function offer(field, choices) {
  const [old, key] = [/** @type {HTMLInputElement} */ (field.elements[0]), choices.join("\n")];
  if (field.dataset.lookup === key) return false;
  field.dataset.lookup = key;
  const control = document.createElement(choices.length ? "select" : "input");
  Object.assign(control, { id: old.id, required: old.required });
  control.setAttribute("aria-describedby", `${old.id}-hint`);
  if (choices.length) control.append(...choices.map((choice) => new Option(choice, choice)));
  if (choices.includes(old.value)) control.value = old.value;
  const hadFocus = document.activeElement === old;
  old.replaceWith(control);
  if (hadFocus) control.focus();
  return true;
}

/**
 * Removes the error from a form's fields.
 * @param {HTMLFormElement} form
 */
export function clearError(form) {
  for (const control of form.querySelectorAll("[aria-invalid]")) {
    control.ariaInvalid = null;
    control.setAttribute("aria-describedby", `${control.id}-hint`);
  }
  const result = form.querySelector(".fields .result");
  if (!result) return;
  result.replaceChildren();
  form.append(result);
}

/**
 * Moves an error below the field that caused it, or else above the buttons.
 * @param {HTMLFormElement} form
 * @param {HTMLElement} result the element that contains the error
 * @param {string | null} name the name of the field
 */
export function showError(form, result, name) {
  const field =
    name === "confirmation"
      ? form.querySelector("label.field")
      : form.querySelector(`[data-name="${name}"]`);
  if (!field) form.querySelector(".fields > .buttons")?.before(result);
  else if (field.matches("label")) field.after(result);
  else field.append(result);
  field?.closest("details")?.setAttribute("open", "");
  const control = field?.querySelector("input, select, textarea");
  if (!(control instanceof HTMLElement)) return result.focus();
  result.id = `${form.id}-error`;
  control.ariaInvalid = "true";
  control.setAttribute("aria-describedby", result.id);
  // The text area of an editor is hidden.
  (control.hidden ? result : control).focus();
}
