//! VPC links of both versions.

use super::prelude::*;

const OF_REST: Collection<'_> = Collection {
    noun: "VPC link",
    kind: "VpcLink",
    path: "/vpclinks/{vpcLinkId}",
    id: "id",
    name: ("Name", "name"),
    columns: &[Id("ID", "id"), Badge("Status", "status")],
    advice: "No VPC links. Nodes can reach private backends directly, so you need a VPC link only \
        if an API refers to one.",
};
const OF_HTTP: Collection<'_> = Collection {
    path: "/v2/vpclinks/{vpcLinkId}",
    id: "vpcLinkId",
    columns: &[Id("ID", "vpcLinkId"), Badge("Status", "vpcLinkStatus")],
    ..OF_REST
};

/// Those of REST APIs, or one.
pub(super) async fn of_rest(visit: &Visit) -> Result<Page<'_>> {
    show(visit, &OF_REST, Lines.of("targetArns", "Load balancer ARNs")).await
}

/// Those of HTTP APIs, or one.
pub(super) async fn of_http(visit: &Visit) -> Result<Page<'_>> {
    show(visit, &OF_HTTP, Lines.of("subnetIds", "Subnet IDs")).await
}

async fn show<'v>(visit: &'v Visit, links: &Collection<'_>, target: Field) -> Result<Page<'v>> {
    let mut page = Page::new(visit, "VPC links");
    page.tabs("/vpc-links", &[("For HTTP APIs", ""), ("For REST APIs", "/rest")]);
    let fields = vec![Line.of("name", "Name").required(), target.required().fixed()];
    links.fill(&mut page, fields).await?;
    Ok(page)
}
