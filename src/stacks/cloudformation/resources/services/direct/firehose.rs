//! Firehose streams that deliver to S3 or to an HTTP endpoint.

use serde_json::{Value, json};

use super::kind::{Api, Kind, Subject, Tagging};
use crate::resources::services::calls::{Service, json_1_1_call};
use crate::resources::services::properties::{merged, pick};
use crate::template::{members, text};
use turnpike_control::wire::{Error, tag_list};
use turnpike_model::json::take;

const API: Api = Api {
    service: Service {
        name: "firehose",
        actions: "firehose",
        setting: "AWS_ENDPOINT_URL_FIREHOSE",
    },
    encode: |action, input| json_1_1_call(&format!("Firehose_20150804.{action}"), input),
    passing: "ResourceInUseException",
};
const DESTINATIONS: &str = "ExtendedS3DestinationConfiguration \
    HttpEndpointDestinationConfiguration S3DestinationConfiguration";
const ENCRYPTION: &str = "DeliveryStreamEncryptionConfigurationInput";

/// The members of every destination, followed by those of one kind.
macro_rules! destination {
    ($($own:expr),*) => {
        concat!(
            "{BufferingHints:<int> CloudWatchLoggingOptions:{Enabled:bool LogGroupName \
             LogStreamName} RoleARN ",
            $($own,)*
            "} "
        )
    };
}
macro_rules! bucket {
    ($($own:expr),*) => {
        destination!(
            "BucketARN CompressionFormat EncryptionConfiguration:json ErrorOutputPrefix Prefix "
            $(, $own)*
        )
    };
}
macro_rules! processing {
    () => {
        "ProcessingConfiguration:{Enabled:bool Processors:[{Parameters:[<text>] Type}]} "
    };
}

pub(super) const KINDS: &[Kind] = &[Kind {
    name: "AWS::KinesisFirehose::DeliveryStream",
    properties: concat!(
        "DeliveryStreamEncryptionConfigurationInput:<text> DeliveryStreamName^ \
         DeliveryStreamType^ DirectPutSourceConfiguration^:<int> \
         KinesisStreamSourceConfiguration^:<text> ExtendedS3DestinationConfiguration:",
        bucket!(
            processing!(),
            "CustomTimeZone DataFormatConversionConfiguration:json FileExtension S3BackupMode \
             DynamicPartitioningConfiguration:{Enabled:bool RetryOptions:<int>} \
             S3BackupConfiguration:",
            bucket!()
        ),
        "HttpEndpointDestinationConfiguration:",
        destination!(
            processing!(),
            "EndpointConfiguration:<text> RequestConfiguration:json RetryOptions:<int> \
             S3BackupMode SecretsManagerConfiguration:{Enabled:bool RoleARN SecretARN} \
             S3Configuration:",
            bucket!()
        ),
        "S3DestinationConfiguration:",
        bucket!(),
        "Tags:tags"
    ),
    naming: ("DeliveryStreamName", 64),
    resource: |it| format!("deliverystream/{}", it.own_name()),
    key: |it| json!({"DeliveryStreamName": it.own_name()}),
    actions: ["CreateDeliveryStream", "DescribeDeliveryStream", "", "DeleteDeliveryStream"],
    initial: "DeliveryStreamEncryptionConfigurationInput DeliveryStreamType \
        DirectPutSourceConfiguration KinesisStreamSourceConfiguration",
    settings: |all| pick(all, DESTINATIONS),
    description: "/DeliveryStreamDescription",
    returns: "Arn=DeliveryStreamARN",
    status: "DeliveryStreamStatus",
    lingers: true,
    tagging: Some(&Tagging {
        set: |it, tags| it.about("TagDeliveryStream", json!({"Tags": tag_list(tags)})),
        unset: |it, keys| it.about("UntagDeliveryStream", json!({"TagKeys": keys})),
    }),
    update: |it, old| Box::pin(update(it, old)),
    configure: |it, _| {
        it.warn_of_functions("Firehose", &it.properties.to_string());
        Box::pin(async { Ok(()) })
    },
    ..Kind::of(&API)
}];

async fn update(it: &Subject<'_>, old: &Value) -> Result<(), Error> {
    let new = pick(&it.properties, DESTINATIONS);
    if pick(old, DESTINATIONS) != new {
        let before = it.remember("before", async || it.describe().await).await?;
        let mut input = json!({
            "CurrentDeliveryStreamVersionId": before["VersionId"],
            "DestinationId": before["Destinations"][0]["DestinationId"],
        });
        for (name, destination) in members(&new) {
            input[name.replace("Configuration", "Update")] = revised(it, &old[name], destination);
        }
        let is_newer = |now: &Value| now["VersionId"] != before["VersionId"];
        let find = async || Ok(Some(it.describe().await?).filter(is_newer));
        it.about("UpdateDestination", input).change_unless(it, find).await?;
    }
    if old[ENCRYPTION] == it.properties[ENCRYPTION] {
        return Ok(());
    }
    let verb = if it.properties[ENCRYPTION].is_null() { "Stop" } else { "Start" };
    it.perform(&format!("{verb}DeliveryStreamEncryption"), pick(&it.properties, ENCRYPTION))
        .await?;
    let state = |response: &Value| {
        let found = &response["DeliveryStreamDescription"]["DeliveryStreamEncryptionConfiguration"];
        text(&found["Status"]).to_owned()
    };
    let describe = it.about("DescribeDeliveryStream", json!({}));
    match state(&describe.until(it, |response| !state(response).ends_with("ING")).await?) {
        state if state.ends_with("FAILED") => {
            Err(Error::conflict(format!("The stream's encryption has the status {state}.")))
        }
        _ => Ok(()),
    }
}

/// A destination as `UpdateDestination` takes it. Firehose keeps the members that a call omits.
fn revised(it: &Subject<'_>, old: &Value, new: &Value) -> Value {
    let mut result = json!({});
    for (name, _) in members(old).filter(|(name, _)| new[name].is_null()) {
        result[name] = match name.as_str() {
            "Prefix" | "ErrorOutputPrefix" | "FileExtension" => json!(""),
            "CompressionFormat" => json!("UNCOMPRESSED"),
            "CustomTimeZone" => json!("UTC"),
            "EncryptionConfiguration" => json!({"NoEncryptionConfig": "NoEncryption"}),
            "CloudWatchLoggingOptions"
            | "DataFormatConversionConfiguration"
            | "ProcessingConfiguration" => json!({"Enabled": false}),
            _ => {
                it.warn(format!("Firehose keeps the destination's previous {name}."));
                continue;
            }
        };
    }
    let mut result = merged(result, new);
    for name in ["S3Configuration", "S3BackupConfiguration"] {
        if let bucket @ Value::Object(_) = take(&mut result, name) {
            result[name.replace("Configuration", "Update")] = revised(it, &old[name], &bucket);
        }
    }
    result
}
