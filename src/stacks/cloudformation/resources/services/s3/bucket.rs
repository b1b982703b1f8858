//! `AWS::S3::Bucket`.

use serde_json::{Value, json};

use super::settings::parts;
use super::{Address, notifications, require_place, xml};
use crate::Stacks;
use crate::handler::{Declared, Handler, Step};
use crate::resources::services::bridges;
use crate::resources::services::calls::{Operation, converge};
use crate::resources::services::properties::{ignored, refuse};
use crate::template::scalar;
use turnpike_control::wire::{Error, if_found};

const UNSUPPORTED: &str = "AbacStatus=Disabled AccelerateConfiguration/AccelerationStatus=Suspended \
    BucketNamePrefix BucketNamespace=global \
    LifecycleConfiguration/TransitionDefaultMinimumObjectSize=all_storage_classes_128K \
    MetadataConfiguration MetadataTableConfiguration \
    ObjectLockConfiguration ObjectLockEnabled ReplicationConfiguration \
    WebsiteConfiguration/RoutingRules";
const IGNORED: &str = "AnalyticsConfigurations IntelligentTieringConfigurations \
    InventoryConfigurations LoggingConfiguration MetricsConfigurations";

pub(crate) struct Bucket;

impl Handler for Bucket {
    const NAME: &str = "AWS::S3::Bucket";
    const PROPERTIES: &str = "AbacStatus AccelerateConfiguration:json AccessControl \
        AnalyticsConfigurations:json BucketEncryption:{ServerSideEncryptionConfiguration!:[{ \
        BlockedEncryptionTypes:{EncryptionType:[text]} BucketKeyEnabled:bool \
        ServerSideEncryptionByDefault:{KMSMasterKeyID SSEAlgorithm!}}]} BucketName^ \
        BucketNamePrefix^ BucketNamespace^ CorsConfiguration:{CorsRules!:[{AllowedHeaders:[text] \
        AllowedMethods!:[text] AllowedOrigins!:[text] ExposedHeaders:[text] Id MaxAge:int}]} \
        IntelligentTieringConfigurations:json InventoryConfigurations:json \
        LifecycleConfiguration:{Rules!:[{ \
        AbortIncompleteMultipartUpload:{DaysAfterInitiation!:int} ExpirationDate \
        ExpirationInDays:int ExpiredObjectDeleteMarker:bool Id \
        NoncurrentVersionExpiration:{NewerNoncurrentVersions:int NoncurrentDays!:int} \
        NoncurrentVersionExpirationInDays:int NoncurrentVersionTransition:<text> \
        NoncurrentVersionTransitions:[<text>] ObjectSizeGreaterThan ObjectSizeLessThan Prefix \
        Status! TagFilters:tags Transition:<text> Transitions:[<text>]}] \
        TransitionDefaultMinimumObjectSize} LoggingConfiguration:json MetadataConfiguration:json \
        MetadataTableConfiguration:json MetricsConfigurations:json \
        NotificationConfiguration:{EventBridgeConfiguration:{EventBridgeEnabled:bool} \
        LambdaConfigurations:[{Event! Filter:{S3Key!:{Rules!:[{Name! Value!}]}} Function!}] \
        QueueConfigurations:[{Event! Filter:{S3Key!:{Rules!:[{Name! Value!}]}} Queue!}] \
        TopicConfigurations:[{Event! Filter:{S3Key!:{Rules!:[{Name! Value!}]}} Topic!}]} \
        ObjectLockConfiguration:json ObjectLockEnabled:bool \
        OwnershipControls:{Rules!:[{ObjectOwnership}]} \
        PublicAccessBlockConfiguration:{BlockPublicAcls:bool BlockPublicPolicy:bool \
        IgnorePublicAcls:bool RestrictPublicBuckets:bool} ReplicationConfiguration:json Tags:tags \
        VersioningConfiguration:{Status!} WebsiteConfiguration:{ErrorDocument IndexDocument \
        RedirectAllRequestsTo:{HostName! Protocol} RoutingRules:json}";
    const ATTRIBUTES: &str = "Arn DomainName DualStackDomainName RegionalDomainName WebsiteURL";

    fn check(stacks: &Stacks, declared: &Declared<'_>) -> Result<(), Error> {
        require_place(stacks, declared).and_then(|()| refuse(declared, UNSUPPORTED))
    }

    fn warnings(_: &Stacks, declared: &Declared<'_>) -> Vec<String> {
        ignored(declared, IGNORED, "the bucket gets no logs, reports, metrics or archive tiers")
    }

    async fn create(step: &Step<'_>) -> Result<(), Error> {
        let name = scalar(&step.properties["BucketName"])
            .unwrap_or_else(|| step.generated_name(63).to_lowercase());
        let (bucket, region) = (Address::new(step, &name), step.region());
        let place = (region != "us-east-1")
            .then(|| xml("CreateBucketConfiguration", &json!({"LocationConstraint": region})));
        let creation = bucket.call("PUT", "", "CreateBucket", &place.unwrap_or_default());
        creation.create(step, &name, probe(&bucket)).await?;
        step.set("Arn", bucket.arn);
        step.set("DomainName", format!("{name}.s3.amazonaws.com"));
        step.set("DualStackDomainName", format!("{name}.s3.dualstack.{region}.amazonaws.com"));
        step.set("RegionalDomainName", format!("{name}.s3.{region}.amazonaws.com"));
        step.set("WebsiteURL", format!("http://{name}.s3-website.{region}.amazonaws.com"));
        step.made(name);
        Self::update(step, &Value::Null).await
    }

    async fn update(step: &Step<'_>, old: &Value) -> Result<(), Error> {
        notifications::open(step, &Address::new(step, &step.id())).await?;
        // Later settings depend on earlier ones, so they are removed first.
        let old = parts(step, old).into_iter().rev().collect();
        converge(step, old, parts(step, &step.properties)).await?;
        bridges::prune(step).await
    }

    async fn delete(step: &Step<'_>) -> Result<(), Error> {
        let bucket = Address::new(step, &step.id());
        // A bucket that is not empty stays, and keeps its notifications.
        if_found(bucket.call("DELETE", "", "DeleteBucket", "").change(step).await)?;
        bridges::close(step).await
    }
}

fn probe(bucket: &Address) -> Operation {
    bucket.call("GET", "location", "GetBucketLocation", "")
}
