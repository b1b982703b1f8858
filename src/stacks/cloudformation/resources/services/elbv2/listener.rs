//! `AWS::ElasticLoadBalancingV2::Listener`.

use serde_json::{Value, json};

use super::super::calls::{Part, update};
use super::super::placement::Local;
use super::super::properties::{merged, pick, shown, written};
use super::attributes;
use super::calls::{self, call, describe, find, is_in_cluster, is_same_number, read_tags, tags};
use crate::handler::{Handler, Step};
use turnpike_control::wire::Error;

const NOUN: &str = "Listener";
/// The properties that are members of the calls which create, modify and describe a listener.
const MEMBERS: &str =
    "AlpnPolicy Certificates DefaultActions MutualAuthentication Port Protocol SslPolicy";

pub(crate) struct Listener;

impl Local for Listener {
    const ANY_PROPERTIES: &str = "LoadBalancerArn!^ *";

    fn fits_outside(step: &Step<'_>) -> Result<bool, Error> {
        is_in_cluster(step, step.text("LoadBalancerArn")).map(|is_in| !is_in)
    }
}

impl Handler for Listener {
    const NAME: &str = "AWS::ElasticLoadBalancingV2::Listener";
    const PROPERTIES: &str = concat!(
        "AlpnPolicy:[text] Certificates:[{CertificateArn}] ListenerAttributes:[{Key! Value}] \
         LoadBalancerArn! MutualAuthentication:json Port!:int Protocol! SslPolicy Tags:tags \
         DefaultActions!:",
        actions!()
    );
    const ATTRIBUTES: &str = "ListenerArn *";

    async fn create(step: &Step<'_>) -> Result<(), Error> {
        let (parent, port) = (pick(&step.properties, "LoadBalancerArn"), &step.properties["Port"]);
        let name = format!("{}:{}", step.text("LoadBalancerArn"), written(port));
        let has_port = |listener: &Value| is_same_number(&listener["Port"], port);
        let lookup = async || find(step, "Listeners", parent.clone(), has_port).await;
        calls::create(step, NOUN, &name, &merged(pick(&step.properties, MEMBERS), &parent), lookup)
            .await?;
        step.set("ListenerArn", step.id());
        attributes::create(step, NOUN).await
    }

    async fn update(step: &Step<'_>, old: &Value) -> Result<(), Error> {
        update(step, old, parts).await?;
        attributes::update(step, NOUN, old).await
    }

    async fn delete(step: &Step<'_>) -> Result<(), Error> {
        calls::delete(step, NOUN).await
    }

    async fn read(step: &Step<'_>) -> Result<Option<Value>, Error> {
        let found = shown(&describe(step, NOUN).await?, MEMBERS);
        let more = json!({
            "ListenerAttributes": attributes::read(step, NOUN).await?,
            "Tags": read_tags(step).await?,
        });
        Ok(Some(merged(found, &more)))
    }
}

fn parts(step: &Step<'_>, properties: &Value) -> Vec<Part> {
    let input = merged(pick(properties, MEMBERS), &json!({"ListenerArn": step.id()}));
    let mut parts = vec![Part::always(call("ModifyListener", &input))];
    parts.extend(tags(step, properties));
    parts
}
