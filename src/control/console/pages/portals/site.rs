//! A portal's site: its content, its products, and publishing.

use super::{NAME, admin, content_fields, link, open, site_link};
use crate::pages::api;
use crate::pages::prelude::*;

const ADD_STAGE: &str = "AddPortalStage PUT ~/stages/{apiId}/{stage}?address={address} \
     | add-stage {portalId} {apiId} {stage}";

/// The state of the site, with the forms that change it.
pub(crate) async fn show(visit: &Visit) -> Result<Page<'_>> {
    let (portal, mut page) = open(visit).await?;
    page.after_saving = "Publish the portal to show the change on its site.";
    actions(&mut page, &portal);
    let facts = view::facts(&[
        ("Status", view::badge(portal.str("publishStatus"))),
        ("Site", site_link(&portal)),
        ("Last published", view::time(&portal["lastPublished"])),
        ("Preview", link(portal.str("preview/previewUrl"))),
    ]);
    let problems = [("Publishing", "statusException"), ("Preview", "preview/statusException")];
    let content = html! {
        @for (label, member) in problems {
            @if let message @ Value::String(_) = &portal.at(member)["message"] {
                p.note.warn { strong { (label) ": " } (view::sentence(message)) }
            }
        }
        @for warning in portal.list("warnings") { p.note.warn { (warning.str("message")) } }
        (facts)
    };
    page.card("Publication", Vec::new(), content);
    products(&mut page, &portal).await;
    let colors = Pairs.of("portalContent/theme/customColors", "Colors").required();
    let update = "apigatewayv2 UpdatePortal PATCH /v2/portals/{portalId}";
    let edit = Form::new("edit", "Edit portal", update).fields(content_fields());
    page.settings("Details", edit.fields(vec![colors]).editing(&portal));
    Ok(page)
}

fn actions(page: &mut Page<'_>, portal: &Value) {
    let operation =
        |line: &str| format!("apigatewayv2 {}", line.replace('~', "/v2/portals/{portalId}"));
    if portal["publishStatus"] == "DISABLED" {
        page.action(Form::delete("portal", portal.str(NAME), &operation("DeletePortal DELETE ~")));
    } else {
        let disable =
            Form::new("disable", "Disable portal", &operation("DisablePortal DELETE ~/publish"));
        let about = "Nodes stop serving the site. The keys of its customers keep working.";
        page.action(disable.about(about).confirm(portal.str(NAME)));
    }
    let preview =
        Form::new("preview", "Create preview", &operation("PreviewPortal POST ~/preview"));
    let about = "A preview shows the current content at a private link for one hour.";
    page.action(preview.about(about).reporting("Check the preview under “Publication”."));
    let publish =
        Form::new("publish", "Publish portal", &operation("PublishPortal POST ~/publish"))
            .about("The site shows a snapshot. Later changes appear when you publish again.")
            .reporting("Check the result under “Publication”.")
            .fields(vec![Line.of("description", "Description of the changes")]);
    page.primary(publish);
}

async fn products(page: &mut Page<'_>, portal: &Value) {
    let visit = page.visit;
    let all = visit.all("apigatewayv2 ListPortalProducts GET /v2/portalproducts").await;
    let included = portal.list("includedPortalProductArns");
    let columns = [
        Text("Product", "displayName"),
        Id("ID", "portalProductId"),
        Time("Last modified", "lastModified"),
        Act("Remove", "portalProductId", "remove"),
    ];
    let table = all.map(|mut all| {
        all.retain(|product| included.contains(&product["portalProductArn"]));
        view::table(visit, &columns, &all, "No products. Add a stage of an API to document it.")
    });
    let suffix = format!("/{}", visit.on());
    let kept: Vec<_> = included.iter().filter(|arn| !arn.str("").ends_with(&suffix)).collect();
    let update = "apigatewayv2 UpdatePortal PATCH /v2/portals/{portalId}";
    let remove = Form::new("remove", "Remove product", update)
        .about("The product leaves the site when you publish the portal again.");
    page.offer(remove.with(json!({"includedPortalProductArns": kept})));
    let add = Form::new("add", "Add stage", &admin(ADD_STAGE)).about(
        "The stage becomes a product, with a page for each method or route. Add the stage again \
         after you deploy or remove methods. Then publish the portal.",
    );
    let address = Line.of("address", "Address").hint(
        "A mapping such as api.example.com/shop, a URL, “default” or “auto”. If you never choose \
         one, pages show the stage's mapping.",
    );
    let add = add.fields(api::stage_fields(visit).await).fields(vec![address]).plan(|mut call| {
        if call.input["address"].is_null() {
            call.operation = call.operation.replace("?address={address}", "");
        }
        Ok(vec![call])
    });
    page.part("Products", vec![add], table);
}
