//! The association of stages with web ACLs.

use super::resource::{Resource, WEB_ACL, variant};
use crate::pages::apis;
use crate::pages::prelude::*;

/// Adds the web ACL of the stage that the path names. Its unenforced rules go to the page's top.
pub(crate) async fn add_to_stage(page: &mut Page<'_>) {
    let (visit, site) = (page.visit, page.visit.host.site());
    let path = text::fill("/{apis}/{api}/stages/{stageName}", &mut |it| visit.name(it).to_owned());
    let stage = json!({"ResourceArn": site.gateway_arn(&path)});
    let resource = match visit.call("wafv2 GetWebACLForResource", stage.clone()).await {
        Ok(found) => Resource::of(&WEB_ACL, found),
        Err(failure) if failure.status == 403 => {
            let advice = "Not visible to you. Ask for the permission wafv2:GetWebACLForResource.";
            return page.card("Web ACL", Vec::new(), view::empty(advice));
        }
        Err(failure) => return page.part("Web ACL", Vec::new(), Err(failure)),
    };
    let web_acl = &resource.shown;
    let mut forms = vec![association(visit, web_acl).await.with(stage.clone())];
    if web_acl.is_null() {
        let advice = "No web ACL. Associate one to limit or block callers by address or request.";
        return page.card("Web ACL", forms, view::empty(advice));
    }
    let remove = Form::new("disassociate", "Disassociate web ACL", "wafv2 DisassociateWebACL");
    let about = "The web ACL's rules stop applying to this stage immediately.";
    forms.push(remove.about(about).with(stage).confirm(visit.name("stageName")));
    let href = visit.href_of(&WEB_ACL.href(), web_acl);
    let facts = [
        ("Name", html! { a href=(href) { (short(web_acl.str("Name"))) } }),
        ("Rules", short(&web_acl.list("Rules").len().to_string())),
        ("Default action", view::badge(variant(&web_acl["DefaultAction"]))),
    ];
    page.parts.splice(0..0, resource.warning(visit));
    page.card("Web ACL", forms, view::facts(&facts));
}

async fn association(visit: &Visit, current: &Value) -> Form {
    let all = match visit.query("do") {
        "associate" => visit.options("wafv2 ListWebACLs", "ARN", "Name").await,
        _ => Options::new(),
    };
    let field = if all.is_empty() {
        let hint = "No web ACLs are listed. Create one under “Web ACLs”.";
        Line.of("WebACLArn", "Web ACL ARN").hint(hint)
    } else {
        Choice.of("WebACLArn", "Web ACL").options(all)
    };
    let title = if current.is_null() { "Associate web ACL" } else { "Change web ACL" };
    let form = Form::new("associate", title, "wafv2 AssociateWebACL");
    let field = field.required().preset(current["ARN"].clone());
    form.about("The rules apply immediately, without a deployment.").fields(vec![field])
}

/// The stages that a web ACL is associated with.
pub(super) async fn table(visit: &Visit, web_acl: &Value) -> Result<Markup> {
    let input = json!({"WebACLArn": web_acl["ARN"], "ResourceType": "API_GATEWAY"});
    let found = visit.call("wafv2 ListResourcesForWebACL", input).await?;
    let row = |arn: &Value| {
        let parts: Vec<_> = arn.str("").split('/').collect();
        json!({"apiId": parts.get(2), "stage": parts.get(4)})
    };
    let mut rows: Vec<_> = found.list("ResourceArns").iter().map(row).collect();
    apis::name_apis(visit, &mut rows).await;
    let columns =
        [Link("Stage", "stage", "/stages/{apiId}/{stage}"), Shown("API", "api", view::named)];
    let advice = "No stages. Open a stage's settings and choose “Associate web ACL”.";
    Ok(view::table(visit, &columns, &rows, advice))
}
