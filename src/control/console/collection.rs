//! The pages of a resource of API Gateway that is listed, created, shown, edited and deleted in the
//! usual way. Its routes are `PATH` and `PATH/{id}`.

use serde_json::{Value, json};

use crate::failure::Result;
use crate::form::Form;
use crate::form::field::Field;
use crate::page::Page;
use crate::text::Json;
use crate::view::Column;

/// A kind of resource.
pub(crate) struct Collection<'a> {
    /// What people call one.
    pub(crate) noun: &'a str,
    /// What operations call one: the `Model` of `GetModel`.
    pub(crate) kind: &'a str,
    /// The path of one at the control plane, which ends with its placeholder.
    pub(crate) path: &'a str,
    /// The member that identifies one.
    pub(crate) id: &'a str,
    /// The title and the member of what names one.
    pub(crate) name: (&'a str, &'a str),
    /// The further columns of the list.
    pub(crate) columns: &'a [Column<'a>],
    /// How to begin.
    pub(crate) advice: &'a str,
}

impl Collection<'_> {
    /// Fills a page with the list, or with the item that its path names; returns that item.
    pub(crate) async fn fill(
        &self,
        page: &mut Page<'_>,
        fields: Vec<Field>,
    ) -> Result<Option<Value>> {
        self.fill_adjusted(page, fields, |_| {}).await
    }

    /// Like [`fill`](Self::fill), but `adjust` first removes members that an update would reject.
    pub(crate) async fn fill_adjusted(
        &self,
        page: &mut Page<'_>,
        fields: Vec<Field>,
        adjust: fn(&mut Value),
    ) -> Result<Option<Value>> {
        if !page.visit.name("id").is_empty() {
            return self.item(page, fields, adjust).await.map(Some);
        }
        let rows = page.visit.all(&self.operation("Get", "s GET", self.split().0)).await?;
        let link = format!("./{{{}}}", self.id);
        let columns = [&[Column::Link(self.name.0, self.name.1, &link)], self.columns].concat();
        page.list(&columns, rows, self.advice);
        page.primary(self.creation(fields));
        Ok(None)
    }

    /// The form that creates one.
    pub(crate) fn creation(&self, fields: Vec<Field>) -> Form {
        let verb = if self.kind == "ClientCertificate" { "Generate" } else { "Create" };
        let operation = self.operation(verb, " POST", self.split().0);
        let form = Form::new("create", &format!("{verb} {}", self.noun), &operation);
        form.fields(fields).then(&format!("./{{{}}}", self.id))
    }

    async fn item(
        &self,
        page: &mut Page<'_>,
        mut fields: Vec<Field>,
        adjust: fn(&mut Value),
    ) -> Result<Value> {
        let (visit, id) = (page.visit, page.visit.name("id"));
        fields = fields.into_iter().map(|field| field.preset(Value::Null)).collect();
        let named = json!({self.split().1: id});
        let mut item = visit.call(&self.operation("Get", " GET", self.path), named.clone()).await?;
        adjust(&mut item);
        let name = item.at(self.name.1).as_str().unwrap_or(id);
        page.crumbs.push((std::mem::replace(&mut page.title, name.to_owned()), visit.href("..")));
        let delete = self.operation("Delete", " DELETE", self.path);
        page.action(Form::delete(self.noun, name, &delete).with(named.clone()));
        let facts = Form::new("", "", "").fields(fields.clone()).editing(&item).facts();
        fields.retain(|field| !field.is_fixed);
        let update = self.operation("Update", " PATCH", self.path);
        let edit = Form::new("edit", &format!("Edit {}", self.noun), &update);
        page.card("Details", vec![edit.with(named).fields(fields).editing(&item)], facts);
        Ok(item)
    }

    /// The path of the list, and the placeholder of an item.
    fn split(&self) -> (&str, &str) {
        self.path.trim_end_matches('}').rsplit_once("/{").unwrap_or_default()
    }

    fn operation(&self, before: &str, after: &str, path: &str) -> String {
        let service = if path.starts_with("/v2/") { "apigatewayv2" } else { "apigateway" };
        format!("{service} {before}{}{after} {path}", self.kind)
    }
}
