//! What a page consists of. `layout` puts it into the frame that all pages share.

use maud::{Markup, html};
use serde_json::Value;

use crate::call::Call;
use crate::failure::{Failure, Result};
use crate::form::Form;
use crate::view::{self, Column};
use crate::visit::Visit;

/// Labels with their addresses.
pub(crate) type Links = Vec<(String, String)>;

/// A page under construction.
pub(crate) struct Page<'v> {
    /// Who sees it, and where.
    pub(crate) visit: &'v Visit,
    /// Its heading.
    pub(crate) title: String,
    /// The pages above it.
    pub(crate) crumbs: Links,
    /// The name of the API that it belongs to, and that API's pages.
    pub(crate) menu: Option<(String, Links)>,
    /// The pages beside it.
    pub(crate) tabs: Links,
    /// A tree at its side.
    pub(crate) tree: Option<Markup>,
    /// The buttons beside the heading.
    pub(crate) buttons: Vec<Markup>,
    /// Its content.
    pub(crate) parts: Vec<Markup>,
    /// Whether it is made again while it is open.
    pub(crate) is_live: bool,
    /// Whether its scripts may open WebSockets to other origins.
    pub(crate) opens_sockets: bool,
    /// The address that is shown in its place.
    pub(crate) redirect: Option<String>,
    /// What the person is told after an edit.
    pub(crate) after_saving: &'static str,
    forms: Vec<Form>,
}

impl<'v> Page<'v> {
    /// An empty page.
    pub(crate) fn new(visit: &'v Visit, title: &str) -> Self {
        Self {
            visit,
            title: title.to_owned(),
            crumbs: Vec::new(),
            menu: None,
            tabs: Vec::new(),
            tree: None,
            buttons: Vec::new(),
            parts: Vec::new(),
            is_live: false,
            opens_sockets: false,
            redirect: None,
            after_saving: "",
            forms: Vec::new(),
        }
    }

    /// The same below another page.
    pub(crate) fn below(mut self, label: &str, template: &str) -> Self {
        self.crumbs.push((label.to_owned(), self.visit.href(template)));
        self
    }

    /// The same, with figures that move by themselves.
    pub(crate) fn live(self) -> Self {
        Self { is_live: true, ..self }
    }

    /// Adds tabs, whose paths are below `base`.
    pub(crate) fn tabs(&mut self, base: &str, tabs: &[(&str, &str)]) {
        let base = self.visit.href(base);
        self.tabs.extend(
            tabs.iter().map(|(label, path)| ((*label).to_owned(), format!("{base}{path}"))),
        );
    }

    /// Adds a form, and returns the button that opens it.
    pub(crate) fn offer(&mut self, form: Form) -> Markup {
        self.button(form, false)
    }

    /// Adds a form that is opened beside the heading.
    pub(crate) fn action(&mut self, form: Form) {
        let button = self.button(form, false);
        self.buttons.push(button);
    }

    /// The same for what most people come for.
    pub(crate) fn primary(&mut self, form: Form) {
        let button = self.button(form, true);
        self.buttons.push(button);
    }

    fn button(&mut self, form: Form, is_primary: bool) -> Markup {
        let button = html! {
            a.button.primary[is_primary].danger[form.confirmation.is_some()]
                .changes[!form.only_reads]
                href=(self.visit.with(&[("do", &form.id)])) { (form.title) }
        };
        self.forms.push(form);
        button
    }

    /// Adds a box without a heading.
    pub(crate) fn plain(&mut self, content: Markup) {
        self.parts.push(html! { div.card { (content) } });
    }

    /// Adds a box with a heading, and buttons for these forms.
    pub(crate) fn card(&mut self, title: &str, forms: Vec<Form>, content: Markup) {
        let buttons: Vec<_> = forms.into_iter().map(|form| self.offer(form)).collect();
        self.parts.push(html! {
            section.card {
                div.head { h2 { (title) } div.buttons { @for button in buttons { (button) } } }
                (content)
            }
        });
    }

    /// Adds a box whose content may have failed: who may not see it still sees the rest.
    pub(crate) fn part(&mut self, title: &str, forms: Vec<Form>, content: Result<Markup>) {
        self.card(title, forms, content.unwrap_or_else(|failure| view::problem(&failure)));
    }

    /// Adds a box with a heading and a [table](view::table).
    pub(crate) fn table(
        &mut self,
        title: &str,
        forms: Vec<Form>,
        columns: &[Column<'_>],
        rows: &[Value],
        advice: &str,
    ) {
        self.card(title, forms, view::table(self.visit, columns, rows, advice));
    }

    /// Adds a card with one page of a service's list. `next` is the next page's token.
    pub(crate) fn paged(
        &mut self,
        filters: &[view::Filter<'_>],
        columns: &[Column<'_>],
        rows: &[Value],
        advice: &str,
        next: &str,
    ) {
        self.plain(html! {
            (view::filters(self.visit, filters))
            (view::table(self.visit, columns, rows, advice))
            (view::more(self.visit, next))
        });
    }

    /// Adds the page's main [list](view::list).
    pub(crate) fn list(&mut self, columns: &[Column<'_>], rows: Vec<Value>, advice: &str) {
        self.plain(view::list(self.visit, columns, rows, advice));
    }

    /// Adds a box that shows what a form edits.
    pub(crate) fn settings(&mut self, title: &str, form: Form) {
        let facts = form.facts();
        self.card(title, vec![form], facts);
    }

    /// Adds a box with an open form.
    pub(crate) fn inline(&mut self, title: &str, form: Form) {
        self.card(title, Vec::new(), form.render(self.visit, false));
        self.forms.push(form);
    }

    /// Gives the form that was added last a [plan](Form::plan).
    pub(crate) fn replan(&mut self, plan: impl Fn(Call) -> Result<Vec<Call>> + 'static) {
        let last = self.forms.pop();
        self.forms.extend(last.map(|form| form.plan(plan)));
    }

    /// The form that the address names.
    pub(crate) fn form(&self) -> Result<&Form> {
        let found = self.forms.iter().find(|form| form.id == self.visit.query("do"));
        found.ok_or_else(|| Failure::new(404, "This action is not available. Reload the page."))
    }

    /// The page itself, or that of the form that the address names.
    pub(crate) fn opened(mut self) -> Result<Self> {
        let visit = self.visit;
        if visit.query("do").is_empty() {
            return Ok(self);
        }
        let form = self.form()?;
        let mut page = Self::new(visit, &form.title);
        if !visit.on().is_empty() {
            page.title += &format!(": {}", visit.on());
        }
        page.plain(form.render(visit, true));
        self.crumbs.push((self.title, visit.with(&[])));
        Ok(Self { crumbs: self.crumbs, menu: self.menu, ..page })
    }
}
