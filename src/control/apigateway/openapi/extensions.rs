//! The names of API Gateway's extensions of OpenAPI (docs/internals/aws/openapi.md#extensions).

/// What every extension of API Gateway's starts with.
pub const PREFIX: &str = "x-amazon-apigateway-";
/// What a method calls.
pub const INTEGRATION: &str = "x-amazon-apigateway-integration";
/// The operation of the verbs that have none of their own.
pub const ANY_METHOD: &str = "x-amazon-apigateway-any-method";
/// An authorization type, said outright.
pub(crate) const AUTH: &str = "x-amazon-apigateway-auth";
/// A text about an authorizer; `awsSigv4` is IAM.
pub(crate) const AUTHTYPE: &str = "x-amazon-apigateway-authtype";
/// The authorizer behind a security scheme.
pub const AUTHORIZER: &str = "x-amazon-apigateway-authorizer";
/// Where API keys are looked for.
pub(crate) const API_KEY_SOURCE: &str = "x-amazon-apigateway-api-key-source";
/// Media types that are bytes.
pub(crate) const BINARY_MEDIA_TYPES: &str = "x-amazon-apigateway-binary-media-types";
/// From which size on answers are compressed.
pub(crate) const MINIMUM_COMPRESSION_SIZE: &str = "x-amazon-apigateway-minimum-compression-size";
/// The resource policy.
pub(crate) const POLICY: &str = "x-amazon-apigateway-policy";
/// Gateway responses.
pub(crate) const GATEWAY_RESPONSES: &str = "x-amazon-apigateway-gateway-responses";
/// Request validators.
pub(crate) const REQUEST_VALIDATORS: &str = "x-amazon-apigateway-request-validators";
/// The request validator of a method, or of all.
pub(crate) const REQUEST_VALIDATOR: &str = "x-amazon-apigateway-request-validator";
/// Documentation parts.
pub(crate) const DOCUMENTATION: &str = "x-amazon-apigateway-documentation";
/// The endpoint's settings.
pub(crate) const ENDPOINT_CONFIGURATION: &str = "x-amazon-apigateway-endpoint-configuration";
/// The TLS policy of the endpoint.
pub(crate) const SECURITY_POLICY: &str = "x-amazon-apigateway-security-policy";
/// How strictly the endpoint checks where a call came in.
pub(crate) const ENDPOINT_ACCESS_MODE: &str = "x-amazon-apigateway-endpoint-access-mode";
/// The CORS configuration of an HTTP API.
pub const CORS: &str = "x-amazon-apigateway-cors";
/// Integrations among the components, which routes of an HTTP API refer to.
pub(crate) const INTEGRATIONS: &str = "x-amazon-apigateway-integrations";
/// The version of imports and exports of HTTP APIs.
pub(crate) const IMPORT_EXPORT_VERSION: &str = "x-amazon-apigateway-importexport-version";
/// The value of an HTTP API's tag.
pub const TAG_VALUE: &str = "x-amazon-apigateway-tag-value";
/// The `path`, `parameters`, `requestBody` or `security` that an operation had before
/// `turnpike import` changed it. Only annotations read it.
pub(crate) const ORIGINAL: &str = "x-turnpike-original";
/// All of API Gateway's extensions.
pub(crate) const ALL: &[&str] = &[
    INTEGRATION,
    ANY_METHOD,
    AUTH,
    AUTHTYPE,
    AUTHORIZER,
    API_KEY_SOURCE,
    BINARY_MEDIA_TYPES,
    MINIMUM_COMPRESSION_SIZE,
    POLICY,
    GATEWAY_RESPONSES,
    REQUEST_VALIDATORS,
    REQUEST_VALIDATOR,
    DOCUMENTATION,
    ENDPOINT_CONFIGURATION,
    SECURITY_POLICY,
    ENDPOINT_ACCESS_MODE,
    CORS,
    INTEGRATIONS,
    IMPORT_EXPORT_VERSION,
    TAG_VALUE,
];
