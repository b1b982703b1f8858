//! Forms as HTML. `assets/forms.js` sends them.

use maud::{Markup, html};
use serde_json::Value;

use super::Form;
use super::field::{Field, Kind, is_empty};
use crate::text::{Json, clipped};
use crate::view::{self, SHORT};
use crate::visit::Visit;

impl Form {
    /// The form beside its commands. One on a page of its own has a way back.
    pub(crate) fn render(&self, visit: &Visit, is_alone: bool) -> Markup {
        let values = self.initial();
        let label = match () {
            () if self.review.is_some() => "Show changes",
            () if self.current.is_some() => "Save",
            () => &self.title,
        };
        let is_dangerous = self.confirmation.is_some();
        html! {
            form.form id={ "form-" (self.id) } method="post" action=(self.address(visit))
                data-seen=(values.to_string()) {
                div.fields {
                    @if !self.about.is_empty() { p { (self.about) } }
                    (self.sections(&values))
                    @if let Some(name) = &self.confirmation {
                        label.field {
                            span { "Type " code { (name) } " to confirm" }
                            input name="confirmation" required autocomplete="off";
                        }
                    }
                    div.buttons {
                        button.primary.danger[is_dangerous].changes[!self.only_reads]
                            type="submit" { (label) }
                        @if is_alone { a.button href=(visit.with(&[])) { "Cancel" } }
                        span.progress role="status" {}
                    }
                }
                div.beside {
                    @if self.trial.is_some() { div.trial aria-live="polite" {} }
                    details.command open {
                        summary { "Equivalent command" }
                        pre tabindex="0" { (self.commands(visit, &values)) }
                        button.small type="button" data-copy { "Copy" }
                    }
                }
                div.result tabindex="-1" aria-live="polite" {}
            }
        }
    }

    fn sections(&self, values: &Value) -> Markup {
        let numbered: Vec<_> = self.fields.iter().enumerate().collect();
        html! {
            @for section in numbered.chunk_by(|one, other| one.1.section == other.1.section) {
                @let fields = html! { @for (number, field) in section {
                    (field.render(&format!("{}-{number}", self.id), values))
                } };
                @if let Some(heading) = section[0].1.section {
                    details.folded { summary { (heading) } div.fields { (fields) } }
                } @else { (fields) }
            }
        }
    }

    /// What its fields have now, to be read.
    pub(crate) fn facts(&self) -> Markup {
        let values = self.initial();
        let all = self.fields.iter().filter(|field| field.applies(&values));
        view::facts(&all.map(|it| (it.label, it.shown(&values[it.name]))).collect::<Vec<_>>())
    }

    /// A button that gives its fields these earlier values again, if they have others now.
    pub(crate) fn undo(&self, visit: &Visit, before: &Value) -> Markup {
        let now = self.initial();
        html! {
            @if now != *before {
                form method="post" action=(self.address(visit)) data-seen=(now.to_string())
                    data-values=(before.to_string()) {
                    button.small type="submit" { "Undo" }
                    div.result tabindex="-1" {}
                }
            }
        }
    }

    fn address(&self, visit: &Visit) -> String {
        visit.with(&[("do", &self.id), ("on", visit.on())])
    }
}

impl Field {
    /// A value of it, to be read.
    pub(super) fn shown(&self, value: &Value) -> Markup {
        let text = value.str("");
        let option = self.options.iter().find(|(known, _)| known == text);
        match (self.kind, option) {
            (Kind::Choice, Some((_, label))) => view::short(label),
            (Kind::Flag, _) => view::short(if value == true { "Yes" } else { "No" }),
            _ if is_empty(value) => view::short(""),
            (kind, _) if kind.is_map() => view::pairs(value),
            (Kind::Code | Kind::Document | Kind::Object, _) => view::block(text),
            _ if text.len() > SHORT => view::block(text),
            _ => view::short(&text.replace('\n', ", ")),
        }
    }

    fn render(&self, id: &str, values: &Value) -> Markup {
        let (value, is_off) = (&values[self.name], !self.applies(values));
        let (other, wanted) = self.condition.unzip();
        let hint = html! { small id={ (id) "-hint" } { (self.hint) } };
        let is_optional =
            !self.is_required && !matches!(self.kind, Kind::Flag | Kind::Choice | Kind::Document);
        html! {
            fieldset.field.flag[self.kind == Kind::Flag] data-name=(self.name) data-when=[other]
                data-is=[wanted] data-lookup[self.lookup.is_some()] hidden[is_off]
                disabled[is_off] {
                @if self.kind.is_map() {
                    legend { (self.label) } (hint)
                    div.rows {
                        @for (name, it) in value.entries("") { (self.row(name, it.str(""))) }
                    }
                    template { (self.row("", "")) }
                    button.small type="button" data-add {
                        "Add" span.unseen { " to " (self.label) }
                    }
                } @else {
                    label for=(id) { (self.label) @if is_optional { span.muted { " – optional" } } }
                    (hint) (self.control(id, value))
                }
            }
        }
    }

    fn control(&self, id: &str, value: &Value) -> Markup {
        let (text, hint) = (value.str(""), format!("{id}-hint"));
        let is_long = matches!(self.kind, Kind::Code | Kind::Document | Kind::Object | Kind::Lines);
        let kind = match self.kind {
            Kind::Flag => "checkbox",
            Kind::Secret => "password",
            Kind::File => "file",
            _ => "text",
        };
        let options = html! {
            @for (known, label) in &self.options {
                option value=(known) selected[known == text] { (clipped(label, SHORT)) }
            }
        };
        let list = (!self.options.is_empty()).then(|| format!("{id}-list"));
        html! {
            @if self.kind == Kind::Choice {
                select id=(id) aria-describedby=(hint) required[self.is_required] {
                    (options)
                    @if self.options.iter().all(|(known, _)| known != text) {
                        option value=(text) selected { (text) }
                    }
                }
            } @else if is_long || text.contains('\n') {
                // Browsers drop the first line break.
                textarea.tall[self.kind == Kind::Document] id=(id) aria-describedby=(hint)
                    spellcheck="false" required[self.is_required]
                    data-module=[self.language().map(|_| "editor")]
                    data-language=[self.language()] data-exact=[exact(text)] { "\n" (text) }
                @if self.kind == Kind::Document {
                    input type="file" data-load aria-label={ "Load from a file: " (self.label) };
                }
            } @else {
                input id=(id) type=(kind) value=(text) checked[value == true] list=[&list]
                    aria-describedby=(hint) required[self.is_required] spellcheck="false"
                    autocapitalize="off"
                    inputmode=[(self.kind == Kind::Number).then_some("decimal")]
                    autocomplete=(if self.kind == Kind::Secret { "new-password" } else { "off" });
                @if let Some(list) = &list { datalist id=(list) { (options) } }
            }
        }
    }

    /// An entry of a map.
    fn row(&self, name: &str, value: &str) -> Markup {
        let key = if self.kind == Kind::Templates { "Content type" } else { "Name" };
        html! {
            div.row {
                input aria-label=(key) placeholder=(key) value=(name) spellcheck="false";
                @if self.kind == Kind::Parameters {
                    select aria-label="Required or optional" {
                        option { "optional" } option selected[value == "required"] { "required" }
                    }
                } @else if self.kind == Kind::Templates || value.contains('\n') {
                    textarea aria-label="Text" spellcheck="false"
                        data-module=[self.language().map(|_| "editor")]
                        data-language=[self.language()] data-exact=[exact(value)] { "\n" (value) }
                } @else {
                    input aria-label="Value" placeholder="Value" value=(value) spellcheck="false";
                }
                button.small type="button" data-remove { "Remove" }
            }
        }
    }
}

/// The string as JSON, if it has characters that a `textarea` would replace.
fn exact(text: &str) -> Option<String> {
    text.contains(['\r', '\0']).then(|| Value::from(text).to_string())
}
