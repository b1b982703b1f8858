//! The calls of S3 that concern the cluster: notifications for its functions, which get bridges as in
//! stacks, the creation of buckets, and their list.

use serde_json::json;

use crate::exchange::{Exchange, written};
use crate::wire::Response;
use turnpike_assets::s3::{self, Address};
use turnpike_aws::protocol::xml::{self, Element, Lists};
use turnpike_catalog::Edit;
use turnpike_control::wire::Error;
use turnpike_events::triggers::{QUEUE_PREFIX, Target, Trigger, is_bridge};
use turnpike_lambda::bridges::part;
use turnpike_model::arn;

/// The element names for a destination and for its ARN.
const FUNCTION: [&str; 2] = ["CloudFunctionConfiguration", "CloudFunction"];
const QUEUE: [&str; 2] = ["QueueConfiguration", "Queue"];
/// Maximum number of a bucket's notifications: AWS's limit.
const MAX_NOTIFICATIONS: usize = 100;
/// Maximum size of a document that the node writes again, in bytes. Escaping can multiply it by five.
const MAX_REWRITTEN: usize = 256 << 10;

pub(crate) async fn forward(exchange: &Exchange<'_>, action: &str) -> Result<Response, Error> {
    let (bucket, bridges) = (Address::parse(&exchange.call.path, None)?.bucket, exchange.bridges());
    let prefix = format!("bucket{}", part(&bucket));
    match action {
        "CreateBucket" | "PutBucketNotification" if exchange.call.body.len() > MAX_REWRITTEN => {
            Err(Error::too_large(None, MAX_REWRITTEN as u64))
        }
        "CreateBucket" => create(exchange).await,
        "GetBucketTagging" => exchange.forward_and_edit(add_empty_values).await,
        "PutBucketNotification" => configure(exchange, &bucket, &prefix).await,
        "GetBucketNotification" => {
            exchange
                .forward_and_edit(|root| {
                    for destination in &mut root.children {
                        let id = destination
                            .text_of(QUEUE[1])
                            .and_then(|it| it.split(QUEUE_PREFIX).nth(1));
                        let Some(id) = id.filter(|id| id.starts_with(&prefix)) else { continue };
                        if let Some(target) =
                            bridges.trigger(id)?.and_then(|mut it| it.targets.pop())
                        {
                            redirect(destination, FUNCTION, &target.function);
                        }
                    }
                    Ok(())
                })
                .await
        }
        "DeleteBucket" => {
            let response = exchange.forward().await?;
            // An emulator loses its buckets when it restarts.
            if response.status.is_success() || response.status == 404 {
                bridges.close(bridges.trigger_ids(&prefix)).await?;
            }
            Ok(response)
        }
        "ListAllMyBuckets" => {
            exchange.forward_and_edit(|root| add_own_buckets(exchange, root)).await
        }
        _ => exchange.forward().await,
    }
}

/// Accepts the same configurations as for the cluster's buckets. moto wants exactly the call's region as
/// the constraint, and drops the tags.
async fn create(exchange: &Exchange<'_>) -> Result<Response, Error> {
    let given = xml::read(&exchange.call.body);
    if given.is_none() && !exchange.call.body.is_empty() {
        return exchange.forward().await;
    }
    let given = given.unwrap_or_default();
    let region = match given.text_of("LocationConstraint") {
        None | Some("") => exchange.service.region.as_str(),
        Some("EU") => "eu-west-1",
        Some(region) => region,
    };
    let endpoint = arn::is_region(region)
        .then(|| exchange.control.aws.endpoint("s3", region).ok())
        .flatten()
        .filter(|it| it.is_emulator());
    let endpoint = endpoint.ok_or_else(|| {
        Error::told(400, "InvalidLocationConstraint", "The location constraint must be a region.")
    })?;
    let body = (region != "us-east-1").then(|| {
        xml::write(
            "CreateBucketConfiguration",
            None,
            &json!({"LocationConstraint": region}),
            Lists::Flattened,
        )
    });
    let response =
        exchange.send_to(&endpoint, &exchange.with_body(body.unwrap_or_default())).await?;
    let tags: String = given.all("Tags").flat_map(|it| it.all("Tag")).map(written).collect();
    if tags.is_empty() || !response.status.is_success() {
        return Ok(response);
    }
    let mut tagging = exchange.with_body(format!("<Tagging><TagSet>{tags}</TagSet></Tagging>"));
    tagging.query = "tagging".to_owned();
    let tagged = exchange.send_to(&endpoint, &tagging).await?;
    Ok(if tagged.status.is_success() { response } else { tagged })
}

/// moto omits a tag's empty value, which clients require.
fn add_empty_values(root: &mut Element<'_>) -> Result<(), Error> {
    let tags = root.children.iter_mut().flat_map(|set| &mut set.children);
    for tag in tags.filter(|tag| tag.text_of("Value").is_none()) {
        tag.children.push(Element { name: "Value", ..Element::default() });
    }
    Ok(())
}

fn add_own_buckets(exchange: &Exchange<'_>, root: &mut Element<'_>) -> Result<(), Error> {
    let leaf = |name, text| Element { name, text, children: Vec::new() };
    let own =
        s3::listed_buckets(exchange.control, &exchange.call)?.into_iter().map(|(name, created)| {
            Element {
                name: "Bucket",
                text: String::new(),
                children: vec![leaf("Name", name), leaf("CreationDate", created)],
            }
        });
    if root.all("Buckets").next().is_none() {
        root.children.push(leaf("Buckets", String::new()));
    }
    let list = root.children.iter_mut().find(|child| child.name == "Buckets");
    if let Some(list) = list.filter(|_| exchange.call.parameter("continuation-token").is_none()) {
        list.children.extend(own);
    }
    Ok(())
}

/// Gives a destination another kind and ARN.
fn redirect(destination: &mut Element<'_>, [kind, name]: [&'static str; 2], arn: &str) {
    destination.name = kind;
    destination.children.retain(|child| child.name != FUNCTION[1] && child.name != QUEUE[1]);
    destination.children.push(Element { name, text: arn.to_owned(), children: Vec::new() });
}

fn invalid(why: impl std::fmt::Display) -> Error {
    Error::told(
        400,
        "InvalidArgument",
        format!("Unable to validate the following destination configurations: {why}"),
    )
}

/// Replaces a bucket's notifications. The emulator gets a queue in place of each function.
async fn configure(exchange: &Exchange<'_>, bucket: &str, prefix: &str) -> Result<Response, Error> {
    let root = xml::read(&exchange.call.body).filter(|it| it.children.len() <= MAX_NOTIFICATIONS);
    let mut root = root.ok_or_else(|| {
        invalid(format!("expected XML with at most {MAX_NOTIFICATIONS} destinations"))
    })?;
    let (source, bridges) =
        (format!("arn:{}:s3:::{bucket}", exchange.control.iam.partition()), exchange.bridges());
    exchange.control.catalog.fresh().await?;
    let functions = validate(exchange, &root, &source).await?;
    let (ids, existing): (Vec<_>, _) = (
        functions.iter().map(|it| format!("{prefix}{}", part(it))).collect(),
        bridges.trigger_ids(prefix),
    );
    let added: Vec<_> = ids.iter().filter(|id| !existing.contains(id)).cloned().collect();
    bridges.check_room(added.len())?;
    // The triggers come first, so that no event is sent to a queue that nothing reads.
    for (id, function) in ids.iter().zip(functions) {
        let queue = bridges.create_queue(id).await?;
        for destination in
            root.children.iter_mut().filter(|it| it.text_of(FUNCTION[1]) == Some(&function))
        {
            redirect(destination, QUEUE, &queue);
        }
        let targets = vec![Target { function, queue: Some(queue), ..Target::default() }];
        if added.contains(id) {
            bridges
                .store(
                    id,
                    &Trigger { source: source.clone(), schedule: None, targets },
                    Edit::new(),
                )
                .await?;
        }
    }
    let response = if ids.is_empty() {
        exchange.forward().await?
    } else {
        exchange.forward_as(written(&root)).await?
    };
    let removed = existing.into_iter().filter(|id| !ids.contains(id)).collect();
    bridges.close(if response.status.is_success() { removed } else { added }).await?;
    Ok(response)
}

/// Returns the cluster's functions in a configuration, each once. All must accept the bucket's events.
async fn validate(
    exchange: &Exchange<'_>,
    root: &Element<'_>,
    source: &str,
) -> Result<Vec<String>, Error> {
    let bridges = exchange.bridges();
    let queues = root.all(QUEUE[0]).flat_map(|it| it.all(QUEUE[1])).map(|it| it.text.as_str());
    let mut queues: Vec<_> = queues.filter(|queue| is_bridge(queue)).collect();
    // Tools add to the configuration that they have read, which may have the bridges of a stack.
    for id in if queues.is_empty() { Vec::new() } else { bridges.trigger_ids("") } {
        let own = bridges.trigger(&id)?.filter(|it| it.source == source).unwrap_or_default();
        queues.retain(|queue| !own.targets.iter().any(|it| it.queue.as_deref() == Some(queue)));
    }
    if !queues.is_empty() {
        return Err(invalid("a queue is the bridge of another source. Name the function instead"));
    }
    let named = root.all(FUNCTION[0]).filter_map(|it| it.text_of(FUNCTION[1]));
    let mut functions: Vec<_> =
        named.filter(|it| exchange.needs_bridge(it)).map(str::to_owned).collect();
    functions.sort();
    functions.dedup();
    let is_checked = exchange.call.header("x-amz-skip-destination-validation") != Some("true");
    for function in &functions {
        exchange.invoke(function, is_checked.then_some(source), None).await.map_err(invalid)?;
    }
    Ok(functions)
}
