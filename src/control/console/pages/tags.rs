//! The tags of API Gateway's resources.

use turnpike_model::cost::COST_TAG;
use turnpike_model::tags::{TAGS, Tag, TagHolder, TagValues};

use super::prelude::*;

/// The calls that change the tags of one resource.
#[derive(Clone)]
struct Tagging {
    arn: String,
    tag: String,
    untag: String,
}

impl Tagging {
    fn form(&self, id: &str, title: &str) -> Form {
        Form::new(id, title, &self.tag).with(json!({"resourceArn": self.arn, "tags": {}}))
    }

    fn removal(&self, key: &str) -> Call {
        Call::new(&self.untag, json!({"resourceArn": self.arn, "tagKeys": key}))
    }
}

/// Adds the tags of what is `shown`, and a labeled field for each of Turnpike's tags that it can have.
/// `path` is the template of the path in its ARN.
pub(super) fn add(page: &mut Page<'_>, path: &str, holder: TagHolder, shown: &Value) {
    let path = text::fill(path, &mut |name| page.visit.name(name).to_owned());
    let is_v2 = path.starts_with("/apis/");
    let (service, verb, root) =
        if is_v2 { ("apigatewayv2", "POST", "/v2") } else { ("apigateway", "PUT", "") };
    let tagging = Tagging {
        arn: page.visit.host.site().gateway_arn(&path),
        tag: format!("{service} TagResource {verb} {root}/tags/{{resourceArn}}"),
        untag: format!("{service} UntagResource DELETE {root}/tags/{{resourceArn}}"),
    };
    if settings_of(holder).next().is_some() {
        page.settings("Turnpike settings", settings(tagging.clone(), holder, &shown["tags"]));
    }
    if matches!(holder, TagHolder::RestApi | TagHolder::HttpApi) {
        costs(page, tagging.clone(), &shown["tags"]);
    }
    let before = shown["tags"].clone();
    let form = tagging.form("tags", "Edit tags").fields(vec![Pairs.of("tags", "Tags")]);
    let form = form.editing(shown).plan(move |call| {
        let gone =
            before.entries("").into_iter().filter(|(key, _)| call.input["tags"][key].is_null());
        let gone: Vec<_> = gone.map(|(key, _)| tagging.removal(key)).collect();
        Ok([call].into_iter().chain(gone).collect())
    });
    page.card("Tags", vec![form], view::pairs_or(&shown["tags"], "No tags."));
}

fn settings_of(holder: TagHolder) -> impl Iterator<Item = &'static Tag> {
    TAGS.iter().filter(move |tag| {
        tag.holders.contains(&holder) && !matches!(tag.values, TagValues::Mark | TagValues::Cost)
    })
}

/// Adds the costs of an API's routes, which are tags without the start of their names.
fn costs(page: &mut Page<'_>, tagging: Tagging, tags: &Value) {
    let of_route = |(name, cost): (&String, &Value)| {
        Some((name.strip_prefix(COST_TAG)?.to_owned(), cost.clone()))
    };
    let before: Value = tags.entries("").into_iter().filter_map(of_route).collect();
    let content =
        view::pairs_or(&before, "No costs. In plans that count units, each request costs 1.");
    let field = Pairs.of("costs", "Routes and their costs").hint(
        "A route such as POST /reports, with a cost such as 25, header=x-rows or \
         json=$.usage.total_tokens reserve=4000. Costs apply from the next deployment on.",
    );
    let form = tagging.form("costs", "Edit costs").fields(vec![field]);
    let form = form.editing(&json!({"costs": before})).plan(move |mut call| {
        let wanted = take(&mut call.input, "costs");
        for (route, cost) in wanted.entries("") {
            call.input["tags"][format!("{COST_TAG}{route}")] = cost.clone();
        }
        let gone = before.entries("").into_iter().filter(|(route, _)| wanted[route].is_null());
        let gone = gone.map(|(route, _)| tagging.removal(&format!("{COST_TAG}{route}")));
        Ok([call].into_iter().chain(gone).collect())
    });
    page.card("Costs", vec![form], content);
}

/// The form for Turnpike's own tags.
fn settings(tagging: Tagging, holder: TagHolder, tags: &Value) -> Form {
    let value = |tag: &Tag| tags[tag.name].as_str();
    let current: Value = settings_of(holder).map(|tag| (tag.name, value(tag))).collect();
    let fields = settings_of(holder).map(|tag| field(tag, value(tag))).collect();
    let before = current.clone();
    let form = tagging.form("turnpike", "Edit Turnpike settings").fields(fields).editing(&current);
    form.plan(move |mut call| {
        let mut removals = Vec::new();
        for tag in settings_of(holder) {
            let wanted = take(&mut call.input, tag.name);
            if wanted.str("") == before[tag.name].str("") {
                continue;
            }
            if wanted.is_null() {
                removals.push(tagging.removal(tag.name));
            } else {
                call.input["tags"][tag.name] = wanted;
            }
        }
        Ok([call].into_iter().chain(removals).collect())
    })
}

fn field(tag: &'static Tag, stored: Option<&str>) -> Field {
    let TagValues::OneOf(words) = tag.values else {
        return Line
            .of(tag.name, tag.label)
            .hint(format!("{} Expected: {}.", tag.purpose, tag.expected));
    };
    // An invalid value that is stored must stay a choice, or saving the form would remove it.
    let all = words.iter().copied().chain(stored.filter(|it| !it.is_empty() && !tag.accepts(it)));
    let options = all.map(|word| (word.to_owned(), word.to_owned())).collect();
    Choice.of(tag.name, tag.label).among("=Not set").options(options).hint(tag.purpose)
}
