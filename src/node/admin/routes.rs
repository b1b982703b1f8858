//! The table of the node's own endpoints. docs/admin-api.md lists them for operators.

use actix_web::web::{self, Data, Payload};
use actix_web::{HttpRequest, HttpResponse, http};
use futures_util::future::{LocalBoxFuture, ready};
use serde_json::json;

use super::guard::Context;
use super::guard::Handler::{self, Buffered, Download, Feed, Live, Upload};
use super::guard::Permission::{
    self, Audited, Delegated, DelegatedStatus, ForEach, Read, Service, Status,
};
use super::{
    api_summary, deployments, layers, logs, members, rehearsal, rollouts, templates, traces,
};
use crate::service::Order;
use crate::shared::Shared;
use crate::{
    activity, audit, backends, backups, clocks, functions, health, request_traces, runbooks,
    stacks, throttling,
};
use Method::{Any, Delete, Get, Post, Put};
use Route::{Public, Signed};
use turnpike_apigateway::apigateway;
use turnpike_apigateway::apigatewayv2::add_portal_stage;
use turnpike_apigateway::conversion::conversion;
use turnpike_apigateway::sales::{SellerCall, SellerOperation as Seller};
use turnpike_apply::ServiceCall;
use turnpike_control::wire::{Answer, Error};
use turnpike_lambda::lambda;
use turnpike_lambda::lambda::supplied_layers;
use turnpike_model::id::UsagePlanId;
use turnpike_services::migration;
use turnpike_services::wafv2;

/// A route. One that is not explicitly public has a permission.
pub(super) enum Route {
    /// Serves any method without a signature.
    Public(Place, &'static str, PublicHandler),
    /// Serves callers who have the permission, on a control thread.
    Signed(Method, &'static str, Permission, Handler),
}

type PublicHandler =
    fn(HttpRequest, Payload, Data<Shared>) -> LocalBoxFuture<'static, HttpResponse>;

/// The thread that serves a route.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Place {
    /// The thread of an admin or edge listener. Its handlers must never block.
    Listener,
    /// The thread of a metrics listener.
    Metrics,
    /// A control thread.
    Control,
}

#[derive(Clone, Copy, Debug)]
pub(super) enum Method {
    Get,
    Post,
    Put,
    Delete,
    Any,
}

impl Method {
    pub(super) fn route(self) -> actix_web::Route {
        web::method(match self {
            Get => http::Method::GET,
            Post => http::Method::POST,
            Put => http::Method::PUT,
            Delete => http::Method::DELETE,
            Any => return web::route(),
        })
    }
}

const CLUSTER_STATUS: Permission = Status("GetClusterStatus");
const OPERATE: Permission = Audited("OperateCluster");
const DEPLOYMENTS: Permission = Read("GetDeployments");
const DEPLOY: Permission = Audited("ManageDeployments");
const IMPORT: Permission = Audited("ImportResources");
const SALES: Permission = Read("GetPortalSales");
const SELL: Permission = Audited("ManagePortalSales");
const TRUST_STORE: Handler =
    Buffered(|it| Box::pin(apigateway::trust_store(&it.shared.control, &it.call, it.name("name"))));
const UNKNOWN: Handler = Buffered(|it| Box::pin(ready(Err(it.unknown()))));

/// The first route that matches serves a request.
#[rustfmt::skip]
pub(super) const ROUTES: &[Route] = &[
    Public(Place::Listener, "/health/live", |_, _, _| Box::pin(ready(health::live()))),
    Public(Place::Listener, "/health/ready", |_, _, it| {
        Box::pin(ready(health::ready(it.service.is_ready(), &it.cluster)))
    }),
    Public(Place::Metrics, "/metrics", |request, _, it| {
        it.problems.refresh_metrics();
        Box::pin(ready(it.figures.page(&request, it.monitor.tracer.is_some())))
    }),
    Public(Place::Metrics, "/runbooks", |_, _, _| Box::pin(ready(runbooks::page()))),
    // The path of a signal contains its own credential.
    Public(Place::Control, "/_signals/{rest:.*}", |request, payload, it| {
        Box::pin(async move { stacks::signal(&request, payload, &it.control, &it.stacks).await })
    }),

    Signed(Get, "/_turnpike/cluster/status", CLUSTER_STATUS,
        Buffered(|it| Box::pin(members::status(&it.shared)))),
    Signed(Get, "/_turnpike/cluster/clocks", CLUSTER_STATUS, Buffered(|it| {
        Box::pin(async { Ok(clocks::compare(&it.shared.cluster, &it.shared.clock).await) })
    })),
    // A node that joins gets the cluster's secret, and with it the root credentials and all keys.
    Signed(Post, "/_turnpike/cluster/token", Audited("CreateJoinToken"),
        Buffered(|it| Box::pin(members::token(it)))),
    Signed(Post, "/_turnpike/cluster/rekey", OPERATE,
        Buffered(|it| Box::pin(it.shared.encryption.rekey()))),
    Signed(Post, "/_turnpike/cluster/rotate-secret", OPERATE,
        Buffered(|it| Box::pin(it.shared.encryption.rotate_secret()))),
    Signed(Get, "/_turnpike/cluster/throttles", CLUSTER_STATUS,
        Buffered(|it| Box::pin(ready(throttling::show(&it.shared.control.catalog))))),
    Signed(Post, "/_turnpike/cluster/throttles", OPERATE,
        Buffered(|it| Box::pin(throttling::change(&it.shared.control, &it.call.body)))),
    Signed(Post, "/_turnpike/cluster/leave", OPERATE,
        Buffered(|it| Box::pin(members::leave(it)))),
    Signed(Post, "/_turnpike/cluster/members/{id}/promote", OPERATE,
        Buffered(|it| Box::pin(members::promote(it)))),
    Signed(Post, "/_turnpike/cluster/members/{id}/remove", OPERATE,
        Buffered(|it| Box::pin(members::remove(it)))),
    Signed(Get, "/_turnpike/cluster/members/{id}/drain", CLUSTER_STATUS,
        Buffered(|it| Box::pin(members::order(it, Order::Look)))),
    Signed(Post, "/_turnpike/cluster/members/{id}/drain", OPERATE,
        Buffered(|it| Box::pin(members::drain(it)))),
    Signed(Delete, "/_turnpike/cluster/members/{id}/drain", OPERATE,
        Buffered(|it| Box::pin(members::order(it, Order::Undo)))),
    Signed(Get, "/_turnpike/cluster/backup", Audited("CreateBackup"),
        Download(|it| Box::pin(backups::send(&it.shared, &it.call)))),
    Signed(Get, "/_turnpike/cluster/restore", Read("RestoreBackup"),
        Buffered(|it| Box::pin(backups::may_receive(&it.shared)))),
    Signed(Post, "/_turnpike/cluster/restore", Audited("RestoreBackup"),
        Upload(|it, body, hash| Box::pin(backups::receive(&it.shared, &it.call, body, hash)))),

    Signed(Get, "/_turnpike/problems", DelegatedStatus,
        Buffered(|it| Box::pin(it.shared.problems.show(&it.shared.control, &it.caller)))),
    Signed(Get, "/_turnpike/apis/{api}", DelegatedStatus,
        Buffered(|it| Box::pin(api_summary::show(it)))),
    Signed(Get, "/_turnpike/activity", Status("GetActivity"),
        Live(|it| Box::pin(async { Ok(activity::answer(&it.shared.metrics).await) }))),
    Signed(Get, "/_turnpike/warnings", Read("GetWarnings"),
        Buffered(|it| Box::pin(it.shared.problems.mistakes().list(&it.shared.control.catalog)))),
    Signed(Get, "/_turnpike/web-acls", Service("wafv2:GetWebACL"),
        Buffered(|it| Box::pin(async { wafv2::status(&it.shared.control).await }))),
    Signed(Get, "/_turnpike/web-acls/{name}/counted", Delegated,
        Buffered(|it| wafv2::counted(&it.shared.control, &it.caller, it.name("name")))),
    Signed(Get, "/_turnpike/backends", Service("elasticloadbalancing:DescribeTargetHealth"),
        Buffered(|it| Box::pin(async {
            let Shared { cluster, reach, directory, .. } = it.shared.get_ref();
            let group = it.call.parameter("group");
            let mut health = backends::health(cluster, group.clone()).await;
            if let Some(group) = group.filter(|_| it.call.parameter("stages").is_some()) {
                health["stages"] = directory.users_of_pool(&reach.balancers, &group).into();
            }
            Ok(Answer::json(200, health))
        }))),
    // Each search needs `logs:FilterLogEvents` on its group.
    Signed(Get, "/_turnpike/logs", Delegated, Feed(logs::feed)),
    Signed(Get, "/_turnpike/digests/{bucket}", Read("GetDigests"),
        Buffered(|it| Box::pin(audit::expected(&it.shared, it.name("bucket"))))),
    Signed(Get, "/_turnpike/requests/{id}", Read(traces::ACTION),
        Buffered(|it| Box::pin(traces::find(it)))),
    Signed(Get, "/_turnpike/failures/{api}/{stage}", Read(traces::ACTION),
        Buffered(|it| Box::pin(traces::list(it)))),
    Signed(Post, "/_turnpike/explain", Audited("TraceRequests"), Buffered(|it| {
        Box::pin(ready(request_traces::allow(&it.shared.monitor.explain, &it.call.body)))
    })),
    Signed(Get, "/_turnpike/functions/{name}/log", Read("GetFunctionLog"),
        Buffered(|it| Box::pin(functions::log(&it.shared, it.name("name"))))),
    Signed(Get, "/_turnpike/functions/{name}/code/{version}", Read("GetFunctionCode"),
        Buffered(|it| {
            Box::pin(lambda::package(&it.shared.control, it.name("name"), it.name("version")))
        })),
    Signed(Get, "/_turnpike/layers", Read("GetLayers"),
        Buffered(|it| Box::pin(supplied_layers::list(&it.shared.control)))),
    Signed(Get, "/_turnpike/layers/{arn}/code", Read("GetFunctionCode"),
        Buffered(|it| Box::pin(supplied_layers::archive(&it.shared.control, it.name("arn"))))),
    // A supplied layer runs in every function that names its ARN.
    Signed(Post, "/_turnpike/layers/{arn}", Audited("ManageLayers"),
        Upload(|it, body, hash| Box::pin(layers::supply(it, body, hash)))),
    Signed(Delete, "/_turnpike/layers/{arn}", Audited("ManageLayers"),
        Buffered(|it| Box::pin(supplied_layers::remove(&it.shared.control, it.name("arn"))))),
    Signed(Get, "/_turnpike/usage", Read("GetUsage"),
        Buffered(|it| Box::pin(quotas(it)))),
    Signed(Get, "/_turnpike/usage/{plan}", Read("GetUsage"), Buffered(|it| {
        Box::pin(apigateway::usage_report(&it.shared.control, &it.call, it.name("plan")))
    })),

    // The response has the key's new value, so the permission to update keys does not suffice.
    Signed(Post, "/_turnpike/keys/{id}/rotation", Audited("RotateApiKey"), Buffered(|it| {
        Box::pin(apigateway::rotate_api_key(&it.shared.control, &it.call, it.name("id")))
    })),
    Signed(Delete, "/_turnpike/keys/{id}/rotation", Audited("RotateApiKey"), Buffered(|it| {
        Box::pin(apigateway::end_key_grace(&it.shared.control, &it.call, it.name("id")))
    })),

    Signed(Get, "/_turnpike/services/{name}", Read("GetService"),
        Buffered(|it| Box::pin(service(it).show(it.name("name"))))),
    Signed(Post, "/_turnpike/services", ForEach { action: "DiffService", is_audited: false },
        Buffered(|it| Box::pin(service(it).diff()))),
    Signed(Put, "/_turnpike/services", ForEach { action: "ApplyService", is_audited: true },
        Buffered(|it| Box::pin(service(it).apply()))),
    Signed(Delete, "/_turnpike/services/{name}", Audited("DeleteService"),
        Buffered(|it| Box::pin(service(it).delete(it.name("name"))))),

    Signed(Get, "/_turnpike/rollouts", DEPLOYMENTS,
        Buffered(|it| Box::pin(deployments::recent_rollouts(it)))),
    Signed(Get, "/_turnpike/rollouts/{api}/{stage}", DEPLOYMENTS,
        Live(|it| Box::pin(rollouts::status(it)))),
    Signed(Post, "/_turnpike/rollouts/{api}/{stage}", DEPLOY,
        Buffered(|it| Box::pin(rollouts::start(it)))),
    Signed(Post, "/_turnpike/rollouts/{api}/{stage}/{action}", DEPLOY,
        Buffered(|it| Box::pin(rollouts::change(it)))),
    Signed(Get, "/_turnpike/deployments/{api}", DEPLOYMENTS,
        Buffered(|it| Box::pin(deployments::compare(it)))),
    Signed(Get, "/_turnpike/deployments/{api}/{stage}", DEPLOYMENTS,
        Buffered(|it| Box::pin(rollouts::history(it)))),
    Signed(Post, "/_turnpike/deployments/{api}/{stage}/rollback", DEPLOY,
        Buffered(|it| Box::pin(rollouts::roll_back(it)))),

    Signed(Get, "/_turnpike/portals/{portal}/settings", SALES,
        Buffered(|it| seller(it).serve(Seller::GetSettings))),
    Signed(Put, "/_turnpike/portals/{portal}/settings", SELL,
        Buffered(|it| seller(it).serve(Seller::ChangeSettings))),
    Signed(Get, "/_turnpike/portals/{portal}/offers", SALES,
        Buffered(|it| seller(it).serve(Seller::ListOffers))),
    Signed(Put, "/_turnpike/portals/{portal}/offers/{plan}", SELL,
        Buffered(|it| seller(it).serve(Seller::Offer))),
    Signed(Delete, "/_turnpike/portals/{portal}/offers/{plan}", SELL,
        Buffered(|it| seller(it).serve(Seller::WithdrawOffer))),
    Signed(Post, "/_turnpike/portals/{portal}/invitations", SELL,
        Buffered(|it| seller(it).serve(Seller::Invite))),
    Signed(Get, "/_turnpike/portals/{portal}/customers", SALES,
        Buffered(|it| seller(it).serve(Seller::ListCustomers))),
    Signed(Get, "/_turnpike/portals/{portal}/customers/{id}", SALES,
        Buffered(|it| seller(it).serve(Seller::GetCustomer))),
    Signed(Delete, "/_turnpike/portals/{portal}/customers/{id}", SELL,
        Buffered(|it| seller(it).serve(Seller::DeleteCustomer))),
    Signed(Post, "/_turnpike/portals/{portal}/customers/{id}/suspend", SELL,
        Buffered(|it| seller(it).serve(Seller::Suspend))),
    Signed(Post, "/_turnpike/portals/{portal}/customers/{id}/resume", SELL,
        Buffered(|it| seller(it).serve(Seller::Resume))),
    Signed(Get, "/_turnpike/portals/{portal}/subscriptions", SALES,
        Buffered(|it| seller(it).serve(Seller::ListPending))),
    Signed(Post, "/_turnpike/portals/{portal}/customers/{id}/subscriptions/{plan}/approve", SELL,
        Buffered(|it| seller(it).serve(Seller::Approve))),
    Signed(Post, "/_turnpike/portals/{portal}/customers/{id}/subscriptions/{plan}/reject", SELL,
        Buffered(|it| seller(it).serve(Seller::Reject))),
    Signed(Post, "/_turnpike/portals/{portal}/customers/{id}/subscriptions/{plan}/move", SELL,
        Buffered(|it| seller(it).serve(Seller::Move))),
    Signed(Delete, "/_turnpike/portals/{portal}/customers/{id}/subscriptions/{plan}", SELL,
        Buffered(|it| seller(it).serve(Seller::Cancel))),
    Signed(Get, "/_turnpike/portals/{portal}/usage", SALES,
        Buffered(|it| seller(it).serve(Seller::ExportUsage))),

    Signed(Get, "/_turnpike/truststores/{name}", Read("GetTrustStore"), TRUST_STORE),
    Signed(Put, "/_turnpike/truststores/{name}", Audited("ManageTrustStores"), TRUST_STORE),
    Signed(Delete, "/_turnpike/truststores/{name}", Audited("ManageTrustStores"), TRUST_STORE),
    Signed(Put, "/_turnpike/portals/{portal}/stages/{api}/{stage}", Audited("AddPortalStage"),
        Buffered(|it| {
            Box::pin(add_portal_stage(&it.shared.control, &it.call, it.name("portal"), it.stage()))
        })),
    Signed(Get, "/_turnpike/migrations", Read("GetMigration"),
        Buffered(|it| Box::pin(ready(Ok(migration::describe_target(&it.shared.control, &it.call)))))),
    Signed(Get, "/_turnpike/migrations/{source}", Read("GetMigration"),
        Buffered(|it| Box::pin(migration::list_records(&it.shared.control, &it.call, it.name("source"))))),
    Signed(Put, "/_turnpike/migrations/{source}", IMPORT,
        Buffered(|it| Box::pin(migration::put_records(&it.shared.control, &it.call, it.name("source"))))),
    Signed(Put, "/_turnpike/migrations/{source}/usage/{plan}", IMPORT, Buffered(|it| {
        Box::pin(migration::import_usage(&it.shared.control, &it.call, it.name("source"), it.name("plan")))
    })),
    Signed(Get, "/_turnpike/documents/kinds", Read("ExportDocuments"),
        Buffered(|it| Box::pin(migration::inventory(&it.shared.control, &it.call)))),
    Signed(Get, "/_turnpike/documents", Audited("ExportDocuments"),
        Buffered(|it| Box::pin(migration::export_documents(&it.shared.control, &it.call)))),
    Signed(Put, "/_turnpike/documents", Audited("ImportDocuments"),
        Buffered(|it| Box::pin(migration::import_documents(&it.shared.control, &it.call)))),
    Signed(Post, "/_turnpike/migrations", IMPORT, Buffered(|it| Box::pin(rehearsal::begin(it)))),
    Signed(Delete, "/_turnpike/migrations/rehearsals/{id}", IMPORT, Buffered(|it| {
        it.shared.rehearsals.end(it.name("id"));
        Box::pin(ready(Ok(Answer::json(200, json!({})))))
    })),
    // Each call is authenticated and authorized as if it had its usual path.
    Public(Place::Control, "/_turnpike/rehearsals/{id}/calls{path:.*}",
        |request, payload, it| Box::pin(rehearsal::serve(request, payload, it))),
    Signed(Get, "/_turnpike/conversions/{api}", Read("ConvertApi"),
        Buffered(|it| Box::pin(conversion(&it.shared.control, &it.call, it.name("api"))))),
    Signed(Post, "/_turnpike/templates/eval", Read("TestTemplate"),
        Buffered(|it| Box::pin(ready(templates::try_template(&it.call.body))))),
    // A browser cannot sign: it follows a presigned URL.
    Signed(Get, "/docs/{api}/{stage}", Read("GetDocumentation"),
        Buffered(|it| Box::pin(documentation(it)))),

    Signed(Any, "/_turnpike/{rest:.*}", Delegated, UNKNOWN),
    Signed(Any, "/docs/{rest:.*}", Delegated, UNKNOWN),
];

/// This node's shares of the quotas of the plans that are in use here.
async fn quotas(context: &Context) -> Result<Answer, Error> {
    Ok(Answer::json(200, json!({"plans": context.shared.plans.observe().await})))
}

fn service(Context { shared, call, caller, .. }: &Context) -> ServiceCall<'_> {
    ServiceCall { control: &shared.control, call, caller, serves_tls: shared.tls_gateway.is_some() }
}

fn seller(context: &Context) -> SellerCall<'_> {
    SellerCall {
        control: &context.shared.control,
        call: &context.call,
        caller: &context.caller,
        portal: context.name("portal"),
        customer: context.name("id"),
        plan: UsagePlanId::new(context.name("plan")),
    }
}

async fn documentation(context: &Context) -> Result<Answer, Error> {
    let (api, stage) = context.stage();
    apigateway::documentation_page(&context.shared.control, &context.call, &api, &stage).await
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The scenarios call each documented route without its permission.
    #[test]
    fn the_documentation_has_every_route_with_its_permission() {
        let routes = include_str!("../../../docs/admin-api.md");
        let permissions = include_str!("../../../docs/permissions.md");
        for route in ROUTES {
            let Signed(method, path, permission, _) = route else { continue };
            let Some(action) = permission.action() else { continue };
            let row = format!("| `{} {path}` | `{action}` |", format!("{method:?}").to_uppercase());
            assert!(routes.contains(&row), "{row}");
            assert!(permissions.contains(&format!("`turnpike:{action}`")), "{action}");
        }
    }
}
