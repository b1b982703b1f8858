//! The tree of a REST API's resources, and one of them.

use std::collections::HashMap;

use super::new_method;
use crate::pages::api::Api;
use crate::pages::backend::Functions;
use crate::pages::prelude::*;

/// Maximum depth of the tree that is drawn. The search finds what is deeper.
const MAX_DEPTH: usize = 32;

/// A resource with its methods; the root if the path names none.
pub(crate) async fn show(visit: &Visit) -> Result<Page<'_>> {
    let api = Api::of(visit).await?;
    if visit.name("resourceId").is_empty() {
        let mut page = api.page("");
        page.redirect = Some(visit.href_of("./{rootResourceId}", &api.shown));
        return Ok(page);
    }
    let (mut page, resource) = with_tree(&api).await?;
    let path = resource.str("path");
    page.title = "Resources".to_owned();
    let part = Line.of("pathPart", "Resource name").required();
    let create = api.operation("CreateResource POST ~/resources/{parentId}");
    let mut forms = vec![
        Form::new("resource", "Create resource", &create)
            .about(&format!("Parent resource: {path}"))
            .with(json!({"parentId": resource["id"]}))
            .fields(vec![
                part.clone()
                    .hint("Such as pets, {id} for a parameter, or {proxy+} for all subpaths."),
            ])
            .then("../{id}"),
        new_method::cors(&resource),
    ];
    if path != "/" {
        let rename = api.operation("UpdateResource PATCH ~/resources/{resourceId}");
        forms.push(Form::new("rename", "Rename", &rename).fields(vec![part]).editing(&resource));
        let delete = api.operation("DeleteResource DELETE ~/resources/{resourceId}");
        forms.push(
            Form::delete("resource", path, &delete)
                .about("This also deletes its methods and child resources."),
        );
    }
    let facts = view::facts(&[("Path", short(path)), ("Resource ID", short(resource.str("id")))]);
    page.card("Resource", forms, facts);
    let methods: Vec<_> =
        resource.entries("resourceMethods").into_iter().map(|it| it.1.clone()).collect();
    let columns = [
        Link("Method", "httpMethod", "./{httpMethod}"),
        Text("Integration", "methodIntegration/type"),
        Text("Authorization", "authorizationType"),
        Text("API key required", "apiKeyRequired"),
    ];
    let advice =
        "No methods at this path yet. Create one, such as GET, then test it and deploy the API.";
    let mut forms = vec![new_method::form(&resource, Functions::of(visit).await)];
    if page.buttons.is_empty() {
        page.primary(forms.remove(0));
    }
    page.table("Methods", forms, &columns, &methods, advice);
    Ok(page)
}

/// A page with the tree, and the resource that its path names, with whole methods.
pub(super) async fn with_tree<'v>(api: &Api<'v>) -> Result<(Page<'v>, Value)> {
    let (visit, mut page) = (api.visit, api.page(""));
    let resource =
        visit.get(&api.operation("GetResource GET ~/resources/{resourceId}?embed=methods")).await?;
    let mut all = visit.all(&api.operation("GetResources GET ~/resources")).await?;
    all.sort_by_cached_key(|it| it.text("path"));
    let mut children: HashMap<&str, Vec<&Value>> = HashMap::new();
    all.iter().for_each(|it| children.entry(it.str("parentId")).or_default().push(it));
    page.tree = Some(html! { ul { (branches(api, &children, "", 0)) } });
    page.after_saving = "Deploy the API for the change to take effect.";
    if all.iter().any(|it| !it.entries("resourceMethods").is_empty()) {
        page.primary(api.deploy().await);
    }
    Ok((page, resource))
}

fn branches(
    api: &Api<'_>,
    children: &HashMap<&str, Vec<&Value>>,
    parent: &str,
    depth: usize,
) -> Markup {
    let visit = api.visit;
    let chosen = (visit.name("resourceId"), visit.name("httpMethod"));
    html! {
        @for resource in children.get(parent).into_iter().flatten() {
            @let href = visit.href_of("/restapis/{api}/resources/{id}", resource);
            @let current = |verb: &str| (chosen == (resource.str("id"), verb)).then_some("true");
            li {
                a href=(href) aria-current=[current("")] {
                    code { "/" (text::clipped(resource.str("pathPart"), view::SHORT)) }
                }
                ul {
                    @for (verb, _) in resource.entries("resourceMethods") {
                        li { a href={ (href) "/" (verb) } aria-current=[current(verb)] {
                            (view::badge(verb))
                            (api.undeployed.mark(&format!("{verb} {}", resource.str("path"))))
                        } }
                    }
                    @if depth < MAX_DEPTH {
                        (branches(api, children, resource.str("id"), depth + 1))
                    }
                }
            }
        }
    }
}
