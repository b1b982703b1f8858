//! OpenID Connect providers, whose tokens roles can trust.

use crate::pages::prelude::*;

/// All of them.
pub(crate) async fn show(visit: &Visit) -> Result<Page<'_>> {
    let mut page = super::page(visit, "Identity providers");
    let all = visit.all("iam ListOpenIDConnectProviders").await?;
    let advice = "No providers yet. To give users and pipelines access without access keys, add a \
        provider and create a role that trusts it.";
    page.list(&[Id("ARN", "Arn"), Act("Delete", "Arn", "delete")], all, advice);
    let fields = vec![
        Line.of("Url", "Issuer URL").required(),
        Lines.of("ClientIDList", "Client IDs").required(),
    ];
    page.primary(
        Form::new("create", "Add provider", "iam CreateOpenIDConnectProvider").fields(fields),
    );
    let (_, name) = visit.on().split_once('/').unwrap_or_default();
    let delete = Form::delete("provider", name, "iam DeleteOpenIDConnectProvider").then(".");
    page.offer(delete.with(json!({"OpenIDConnectProviderArn": visit.on()})));
    Ok(page)
}
