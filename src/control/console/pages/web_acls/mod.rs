//! Web ACLs, rule groups, IP sets and regex pattern sets. All four have the same pages.

mod resource;
mod rules;
mod samples;
mod stage;

use turnpike_model::waf::Kind;

use super::prelude::*;
use resource::{Resource, SCOPE, Type, visibility};

pub(super) use stage::add_to_stage;

const TABS: [(&str, &str); 4] = [
    ("Web ACLs", ""),
    ("IP sets", "/ipset"),
    ("Regex pattern sets", "/regexpatternset"),
    ("Rule groups", "/rulegroup"),
];
/// The member of a regex pattern set that has its patterns.
const PATTERNS: &str = "RegularExpressionList";

/// The resources of one type, below the rules that they do not enforce.
pub(super) async fn list(visit: &Visit) -> Result<Page<'_>> {
    let kind = Type::of(visit)?;
    let mut page = Page::new(visit, "Web ACLs");
    page.tabs("/web-acls", &TABS);
    let all = visit.all(&format!("wafv2 List{}s", kind.member)).await?;
    for summary in all.iter().filter(|_| kind.has_rules()) {
        // A user who may only list still gets the list.
        if let Ok(resource) = Resource::read(visit, kind, summary).await {
            page.parts.extend(resource.warning(visit));
        }
    }
    let link = kind.href();
    let columns = [Link("Name", "Name", &link), Text("Description", "Description"), Id("ID", "Id")];
    page.list(&columns, all, kind.advice);
    page.primary(creation(kind));
    Ok(page)
}

fn creation(kind: &'static Type) -> Form {
    let name = Line.of("Name", "Name").hint("Letters, digits, hyphens and underscores.");
    let title = format!("Create {}", kind.noun);
    let form = Form::new("create", &title, &kind.operation("Create"));
    let form = form.with(json!({"Scope": SCOPE})).fields(vec![name.required()]);
    let form = form.fields(fields(kind)).then(&kind.href().replace("{Id}", "{Summary/Id}"));
    form.plan(move |mut call| {
        if kind.has_rules() {
            call.input["VisibilityConfig"] = visibility(call.input.str("Name"));
        }
        from_fields(kind, &mut call.input, &Value::Null);
        Ok(vec![call])
    })
}

/// The settings of a type, other than its name and its rules.
fn fields(kind: &Type) -> Vec<Field> {
    let mut all = vec![Line.of("Description", "Description")];
    all.extend(match kind.kind {
        Kind::WebAcl => vec![
            Choice
                .of("DefaultAction", "Default action")
                .hint("Applies to requests that no rule allows or blocks.")
                .among("Allow|Block"),
        ],
        Kind::RuleGroup => vec![
            Number
                .of("Capacity", "Capacity (WCUs)")
                .hint("The maximum cost of the group's rules. It cannot be changed later.")
                .required()
                .preset(100)
                .fixed(),
        ],
        Kind::IpSet => vec![
            Choice.of("IPAddressVersion", "IP version").among("IPV4=IPv4|IPV6=IPv6").fixed(),
            Lines
                .of("Addresses", "Addresses")
                .hint("One CIDR block per line, such as 192.0.2.0/24 or 192.0.2.7/32."),
        ],
        Kind::RegexPatternSet => {
            vec![Lines.of(PATTERNS, "Patterns").hint("One regular expression per line.")]
        }
    });
    all
}

/// Converts a resource to the values of its [`fields`].
fn to_fields(shown: &Value) -> Value {
    let mut values = shown.clone();
    values["DefaultAction"] = resource::variant(&shown["DefaultAction"]).into();
    values[PATTERNS] = shown.list(PATTERNS).iter().map(|it| it["RegexString"].clone()).collect();
    values
}

/// Converts the values of [`fields`] to members. What a form cannot express, such as the custom
/// response of a default action, stays as it was `before` unless its field has changed.
fn from_fields(kind: &Type, input: &mut Value, before: &Value) {
    if input["Description"] == "" {
        take(input, "Description");
    }
    match kind.kind {
        Kind::WebAcl => {
            let action = input.text("DefaultAction");
            input["DefaultAction"] = resource::with_variant(&before["DefaultAction"], &action);
        }
        Kind::IpSet => input["Addresses"] = input.list("Addresses").into(),
        Kind::RegexPatternSet => {
            // The field trims its lines, but spaces in a pattern matter.
            let known = |line: &Value| {
                before.list(PATTERNS).iter().find(|it| *line == it.str("RegexString").trim())
            };
            let pattern = |line| known(line).cloned().unwrap_or(json!({"RegexString": line}));
            input[PATTERNS] = input.list(PATTERNS).iter().map(pattern).collect();
        }
        Kind::RuleGroup => {}
    }
}

/// The resource that the path names, and a page with its tabs and its warning.
async fn open(visit: &Visit) -> Result<(Resource, Page<'_>)> {
    let kind = Type::of(visit)?;
    let resource = Resource::read(visit, kind, &visit.names).await?;
    let mut page = Page::new(visit, resource.shown.str("Name")).below(kind.plural, kind.list);
    if kind.kind == Kind::WebAcl {
        page.tabs(&kind.href(), &[("Rules", ""), ("Sampled requests", "/samples")]);
    }
    page.parts.extend(resource.warning(visit));
    Ok((resource, page))
}

/// One resource with its settings, its rules and its stages.
pub(super) async fn show(visit: &Visit) -> Result<Page<'_>> {
    let (resource, mut page) = open(visit).await?;
    let (kind, shown) = (resource.kind, &resource.shown);
    let delete = Form::delete(kind.noun, shown.str("Name"), &kind.operation("Delete"));
    page.action(delete.with(resource.identity()).then(kind.list));
    if kind.has_rules() {
        rules::add(&mut page, &resource).await;
    }
    let (values, mut fields) = (to_fields(shown), fields(kind));
    let facts = Form::new("", "", "").fields(fields.clone()).editing(&values).facts();
    fields.retain(|field| !field.is_fixed);
    let edit = resource.form("edit", &format!("Edit {}", kind.noun), move |all, mut input| {
        from_fields(kind, &mut input, all);
        take(all, "Description");
        text::extend(all, &input);
        Ok(())
    });
    let arn = view::facts(&[("ARN", view::copyable(shown.str("ARN")))]);
    page.card("Details", vec![edit.fields(fields).editing(&values)], html! { (facts) (arn) });
    if kind.kind == Kind::WebAcl {
        page.part("Stages", Vec::new(), stage::table(visit, shown).await);
    }
    Ok(page)
}

/// The recent requests that one rule of a web ACL has matched.
pub(super) async fn samples(visit: &Visit) -> Result<Page<'_>> {
    let (resource, mut page) = open(visit).await?;
    samples::add(&mut page, &resource.shown).await;
    samples::add_counted(&mut page).await;
    Ok(page)
}
