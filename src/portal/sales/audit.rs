//! The audit events of customers' actions. An event is committed together with its change.

use serde_json::{Value, json};
use uuid::Uuid;

use turnpike_audit::{Audit, Event, Resource};
use turnpike_catalog::{Edit, keys};
use turnpike_observe::clock::{Clock, rfc3339};

/// The audit trail in which customers' actions are recorded.
pub struct AuditTrail {
    /// The cluster's audit trail.
    pub audit: Audit,
    /// The ID of the cluster's account.
    pub account: String,
    /// The cluster's region.
    pub region: String,
}

/// An action of a customer.
pub(crate) struct Action {
    pub(crate) name: &'static str,
    pub(crate) portal: String,
    pub(crate) customer: String,
    pub(crate) email: String,
    /// The `requestParameters`, which never contain a secret.
    pub(crate) parameters: Value,
}

impl AuditTrail {
    /// Returns the edit that stores the event for `edit`.
    pub(crate) fn record(
        &self,
        action: &Action,
        edit: &Edit,
        clock: &Clock,
        address: Option<&str>,
    ) -> Edit {
        if !self.audit.is_on() {
            return Edit::new();
        }
        let resources: Vec<Resource> = edit.keys().filter_map(resource).collect();
        let mut parameters = action.parameters.clone();
        parameters["portalId"] = json!(action.portal);
        let record = json!({
            "eventVersion": "1.08",
            "eventSource": "turnpike",
            "eventName": action.name,
            "eventTime": rfc3339(clock.seconds()),
            "eventID": Uuid::new_v4().to_string(),
            "userIdentity": {
                "type": "PortalCustomer",
                "principalId": format!("{}:{}", action.portal, action.customer),
                "userName": if action.email.is_empty() { &action.customer } else { &action.email },
            },
            "awsRegion": self.region,
            "sourceIPAddress": address,
            "requestParameters": parameters,
            "responseElements": null,
            "additionalEventData": {"resources": resources},
            "requestID": Uuid::new_v4().to_string(),
            "readOnly": false,
            "eventType": "AwsApiCall",
            "managementEvent": true,
            "recipientAccountId": self.account,
            "eventCategory": "Management",
        });
        let micros = clock.since_epoch().as_micros() as u64;
        self.audit.edit(&Event { micros, resources, record, is_open: false }, true)
    }
}

fn resource(key: &str) -> Option<Resource> {
    let (kind, resource_name) = match keys::parse_api_key(key) {
        Some(id) => ("ApiKey", id.to_string()),
        None => ("UsagePlan", keys::parse_usage_plan(key)?.0.to_string()),
    };
    Some(Resource { resource_type: format!("AWS::ApiGateway::{kind}"), resource_name })
}
