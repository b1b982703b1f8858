//! The quickstart's sample portal, which sells a second API in front of the pet store.
//!
//! A file records each completed step. A later start therefore resumes an interrupted setup, and
//! never restores anything that the user has changed or deleted.

use std::collections::BTreeMap;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};

use anyhow::Context;
use serde_json::{Value, json};

use crate::remote::Remote;
use turnpike_import::Client;
use turnpike_model::json::text;
use turnpike_model::portal::new_portal;

const API: &str = include_str!("sample_api.yaml");
const PAGE: &str = include_str!("sample_page.md");
const STAGE: &str = "live";
const CUSTOMER: &str = "demo@example.com";
/// Each plan's name, description, quota, period, and whether it requires approval.
const PLANS: [(&str, &str, u32, &str, bool); 2] = [
    ("Free", "For evaluation.", 1000, "DAY", false),
    ("Pro", "For production.", 1_000_000, "MONTH", true),
];

/// The setup of the sample portal in one data directory.
struct Setup<'a> {
    remote: &'a Remote,
    file: PathBuf,
    /// The names of the completed steps, each with the ID that it created, if any.
    done: BTreeMap<String, String>,
}

/// Sets up the portal if necessary, and returns the lines to print. Each starts with a line break.
pub(super) async fn provide(remote: &Remote, data: &Path, port: u16) -> anyhow::Result<String> {
    let file = data.join("quickstart-portal.json");
    let done = match std::fs::read(&file) {
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(BTreeMap::new()),
        bytes => bytes.and_then(|bytes| Ok(serde_json::from_slice(&bytes)?)),
    };
    let done = done.with_context(|| format!("can't read {}", file.display()))?;
    let mut setup = Setup { remote, file, done };
    let api = setup.api(&format!("127.0.0.1:{port}")).await?;
    let portal = setup.portal(&api).await?;
    let Some(found) = setup.find(&format!("/v2/portals/{portal}")).await? else {
        return Ok(String::new());
    };
    let url = text(&found["portalUrl"]);
    let (site, sign_in) = match found["publishStatus"] == "DISABLED" {
        true => (format!("disabled; run `turnpike portal publish {portal}`"), None),
        false => (url.to_owned(), Some(setup.sign_in(&portal).await?)),
    };
    let sign_in = sign_in.map(|it| format!("\n  Portal sign-in           {it}"));
    Ok(format!("\n  Sample portal            {site}{}", sign_in.unwrap_or_default()))
}

impl Setup<'_> {
    /// Deploys the API, and returns its ID.
    async fn api(&mut self, backend: &str) -> anyhow::Result<String> {
        if !self.done.contains_key("api") {
            let import = "/restapis?mode=import&endpointConfigurationTypes=REGIONAL";
            let api = self.remote.send_document("POST", import, API.into()).await?;
            self.record("api", text(&api["id"]))?;
        }
        let api = self.done.get("api").cloned().unwrap_or_default();
        let body = json!({"stageName": STAGE, "variables": {"backend": backend}});
        self.once("stage", ("POST", &format!("/restapis/{api}/deployments"), body), "id").await?;
        // The pet store gets another port if its last port is taken.
        let stage = format!("/restapis/{api}/stages/{STAGE}");
        if let Some(last) = self.done.get("backend").filter(|last| *last != backend)
            && self.find(&stage).await?.is_some_and(|it| it["variables"]["backend"] == *last)
        {
            let change = json!({"op": "replace", "path": "/variables/backend", "value": backend});
            self.remote.call("PATCH", &stage, Some(json!({"patchOperations": [change]}))).await?;
        }
        self.record("backend", backend)?;
        Ok(api)
    }

    /// Publishes the portal with its offers, and returns its ID.
    async fn portal(&mut self, api: &str) -> anyhow::Result<String> {
        let mut body = new_portal("Pet store");
        body["portalContent"]["description"] = "The sample portal of the quickstart.".into();
        let id = self.once("portal", ("POST", "/v2/portals", body), "portalId").await?;
        let admin = format!("/_turnpike/portals/{id}");
        let stage = format!("{admin}/stages/{api}/{STAGE}");
        let product = self.once("product", ("PUT", &stage, json!({})), "portalProductId").await?;
        let pages = format!("/v2/portalproducts/{product}/productpages");
        let page = json!({"displayContent": {"title": "Getting started", "body": PAGE}});
        self.once("page", ("POST", &pages, page), "productPageId").await?;
        for (name, description, limit, period, requires_approval) in PLANS {
            let body = json!({
                "name": name,
                "description": description,
                "quota": {"limit": limit, "period": period},
                "apiStages": [{"apiId": api, "stage": STAGE}],
            });
            let plan = self.once(name, ("POST", "/usageplans", body), "id").await?;
            let (offer, body) =
                (format!("{admin}/offers/{plan}"), json!({"requiresApproval": requires_approval}));
            self.once(&format!("{name} offer"), ("PUT", &offer, body), "planId").await?;
        }
        let publish = format!("/v2/portals/{id}/publish");
        self.once("publication", ("POST", &publish, json!({})), "").await?;
        Ok(id)
    }

    /// A new invitation link until the sample customer has accepted one, and then instructions.
    async fn sign_in(&mut self, portal: &str) -> anyhow::Result<String> {
        let admin = format!("/_turnpike/portals/{portal}");
        if let Some(id) = self.done.get("customer") {
            let customer = self.find(&format!("{admin}/customers/{id}")).await?.unwrap_or_default();
            let invite = format!("turnpike portal invite {portal}");
            match text(&customer["status"]) {
                "invited" => {}
                "active" => {
                    return Ok(format!("{CUSTOMER} and your password; reset: {invite} {CUSTOMER}"));
                }
                _ => return Ok(format!("create a link with: {invite} EMAIL")),
            }
        }
        let body = Some(json!({"email": CUSTOMER, "name": "Demo customer"}));
        let invitation = self.remote.call("POST", &format!("{admin}/invitations"), body).await?;
        self.record("customer", text(&invitation["customer"]["id"]))?;
        Ok(text(&invitation["url"]).to_owned())
    }

    /// Makes a call unless an earlier start has made it, and returns the response's member `id`.
    async fn once(
        &mut self,
        step: &str,
        (method, target, body): (&str, &str, Value),
        id: &str,
    ) -> anyhow::Result<String> {
        if let Some(id) = self.done.get(step) {
            return Ok(id.clone());
        }
        let response = self.remote.call(method, target, Some(body)).await?;
        self.record(step, text(&response[id]))?;
        Ok(text(&response[id]).to_owned())
    }

    fn record(&mut self, step: &str, value: &str) -> anyhow::Result<()> {
        self.done.insert(step.to_owned(), value.to_owned());
        // Renaming keeps the earlier steps if the process is killed during the write.
        let next = self.file.with_extension("next");
        std::fs::write(&next, serde_json::to_vec_pretty(&self.done)?)
            .and_then(|()| std::fs::rename(&next, &self.file))
            .with_context(|| format!("can't write {}", self.file.display()))
    }

    /// Reads a resource that the user may have deleted.
    async fn find(&self, target: &str) -> anyhow::Result<Option<Value>> {
        match self.remote.get(target).await {
            Err(error) if self.remote.status_of(&error) == Some(404) => Ok(None),
            found => found.map(Some),
        }
    }
}
