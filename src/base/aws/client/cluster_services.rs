//! The services that a cluster provides itself. S3 is absent, because each bucket has its own place.

/// The names of one of the cluster's services.
#[derive(Clone, Copy, Debug)]
pub struct ClusterService {
    /// Its name in signatures.
    pub signing: &'static str,
    /// Its name in endpoint variables: `IAM` of `AWS_ENDPOINT_URL_IAM`.
    pub setting: &'static str,
    /// Its name in the `endpoints` block of Terraform's provider.
    pub terraform: &'static str,
}

/// The services of the admin listener.
pub const CLUSTER_SERVICES: [ClusterService; 15] = [
    row("acm", "ACM", "acm"),
    row("apigateway", "API_GATEWAY", "apigateway"),
    row("apigateway", "APIGATEWAYV2", "apigatewayv2"),
    row("cloudformation", "CLOUDFORMATION", "cloudformation"),
    row("cloudtrail", "CLOUDTRAIL", "cloudtrail"),
    row("monitoring", "CLOUDWATCH", "cloudwatch"),
    row("ecr", "ECR", "ecr"),
    row("elasticloadbalancing", "ELASTIC_LOAD_BALANCING_V2", "elbv2"),
    row("iam", "IAM", "iam"),
    row("lambda", "LAMBDA", "lambda"),
    row("logs", "CLOUDWATCH_LOGS", "logs"),
    row("ssm", "SSM", "ssm"),
    row("sts", "STS", "sts"),
    row("wafv2", "WAFV2", "wafv2"),
    row("xray", "XRAY", "xray"),
];

const fn row(
    signing: &'static str,
    setting: &'static str,
    terraform: &'static str,
) -> ClusterService {
    ClusterService { signing, setting, terraform }
}

impl ClusterService {
    /// The names in signatures of all the cluster's services, and of its deployed APIs.
    pub fn signing_names() -> impl Iterator<Item = &'static str> {
        CLUSTER_SERVICES.iter().map(|service| service.signing).chain(["execute-api"])
    }

    /// Whether the cluster provides the service that has this name in signatures.
    pub fn exists(signing: &str) -> bool {
        Self::signing_names().any(|name| name == signing)
    }
}
