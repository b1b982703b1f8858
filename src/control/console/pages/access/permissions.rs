//! What users, groups and roles share. Their `kind` is `User`, `Group` or `Role`.

use super::{edited, permissions_document};
use crate::READ_ONLY_POLICY;
use crate::pages::prelude::*;

/// The list of a kind, with the form that creates one and gives it a first policy.
pub(super) async fn list<'v>(
    visit: &'v Visit,
    kind: &'static str,
    fields: Vec<Field>,
    advice: &str,
) -> Result<Page<'v>> {
    let (mut page, noun) = (super::page(visit, &format!("{kind}s")), kind.to_lowercase());
    let (member, link) = (format!("{kind}Name"), format!("/access/{noun}s/{{{kind}Name}}"));
    let columns = [Link("Name", &member, &link), Id("ARN", "Arn"), Time("Created", "CreateDate")];
    page.list(&columns, visit.all(&format!("iam List{kind}s")).await?, advice);
    let arn = format!("arn:{}:iam::aws:policy", visit.host.site().partition);
    let first =
        format!("=None|{arn}/{READ_ONLY_POLICY}=Read-only|{arn}/AdministratorAccess=Administrator");
    let create = Form::new("create", &format!("Create {noun}"), &format!("iam Create{kind}"))
        .fields(fields)
        .fields(vec![Choice.of("PolicyArn", "Permissions").among(&first)])
        .plan(move |mut call| {
            let policy = take(&mut call.input, "PolicyArn");
            let input = json!({&member: call.input[&member], "PolicyArn": policy});
            let attach =
                policy.is_string().then(|| Call::new(&format!("iam Attach{kind}Policy"), input));
            Ok([call].into_iter().chain(attach).collect())
        });
    page.primary(create.then(&link));
    Ok(page)
}

/// The page of one with its policies. Deleting it makes the calls `first`, and takes its policies.
pub(super) async fn page<'v>(
    visit: &'v Visit,
    kind: &str,
    shown: &Value,
    mut first: Vec<Call>,
) -> Result<Page<'v>> {
    let (name, above) =
        (shown.text(&format!("{kind}Name")), if kind == "User" { "/access" } else { ".." });
    let mut page = Page::new(visit, &name).below(&format!("{kind}s"), above);
    page.plain(view::facts(&[("ARN", view::copyable(shown.str("Arn")))]));
    let simulator = visit.href_of("/access/simulator?who={Arn}", shown);
    page.buttons.push(html! { a.button href=(simulator) { "Simulate" } });

    first.extend(policies(&mut page, kind).await?);
    let delete =
        Form::delete(&kind.to_lowercase(), &name, &format!("iam Delete{kind} {{{kind}Name}}"))
            .then(above);
    page.action(delete.plan(move |call| Ok([&first[..], &[call]].concat())));
    Ok(page)
}

/// Adds the managed and the inline policies; returns the calls that take them away.
async fn policies(page: &mut Page<'_>, kind: &str) -> Result<Vec<Call>> {
    let (visit, name) = (page.visit, page.title.clone());
    let operation = |name: &str| format!("iam {} {{{kind}Name}}", name.replace('~', kind));
    let attached = visit.all(&operation("ListAttached~Policies")).await?;
    let policy = Choice.of("PolicyArn", "Policy").required().among("=Choose…");
    let policy = policy.options(visit.options("iam ListPolicies", "Arn", "PolicyName").await);
    let attach =
        Form::new("attach", "Attach policy", &operation("Attach~Policy")).fields(vec![policy]);
    let (detach, remove) = (operation("Detach~Policy"), operation("Delete~Policy"));
    let form = Form::new("detach", "Detach policy", &detach);
    page.offer(form.with(json!({"PolicyArn": visit.on()})).confirm(&name));
    let columns = [
        Link("Policy", "PolicyName", "/access/policies/{PolicyArn}"),
        Act("Detach", "PolicyArn", "detach"),
    ];
    let put = operation("Put~Policy");
    let add = Form::new("inline", "Add inline policy", &put)
        .fields(vec![Line.of("PolicyName", "Name").required(), permissions_document()]);
    let advice = "No managed policies. Attach a policy to grant permissions.";
    page.table("Managed policies", vec![attach, add], &columns, &attached, advice);
    let removal = |it: &Value| Call::new(&detach, json!({"PolicyArn": it["PolicyArn"]}));
    let mut removals: Vec<_> = attached.iter().map(removal).collect();

    for policy in visit.all(&operation("List~Policies")).await? {
        let (named, policy) = (json!({"PolicyName": policy}), policy.str(""));
        let current =
            edited(&visit.call(&operation("Get~Policy"), named.clone()).await?["PolicyDocument"]);
        let edit = Form::new(&format!("edit-{policy}"), "Edit policy", &put).with(named.clone());
        let delete =
            Form::new(&format!("delete-{policy}"), "Delete policy", &remove).with(named.clone());
        let forms = vec![
            edit.fields(vec![permissions_document()]).editing(&current),
            delete.confirm(policy),
        ];
        let document = view::block(current.str("PolicyDocument"));
        page.card(&format!("Inline policy {policy}"), forms, document);
        removals.push(Call::new(&remove, named));
    }
    Ok(removals)
}
