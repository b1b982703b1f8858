//! The `$context` variables that a file can use. The gateway gives any other name no value.

use turnpike_model::spelling::likely;

/// The variables that have a value in a transparent API.
const NAMES: &str = "accountId apiId authorizer.error authorizer.latency \
    authorizer.status cipherSuite customDomain.basePathMatched dataProcessed deploymentId \
    domainName domainPrefix error.message error.messageString error.responseType \
    error.validationErrorString extendedRequestId grpc.status httpMethod identity.apiKey \
    identity.apiKeyId identity.clientCert.issuerDN identity.clientCert.serialNumber \
    identity.clientCert.subjectDN identity.sourceIp identity.userAgent integration.error \
    integration.integrationStatus integration.latency integration.status \
    integration.timeToAllHeaders integration.timeToFirstContent integrationErrorMessage \
    integrationLatency integrationStatus isCanaryRequest operationName path protocol requestId \
    requestTime requestTimeEpoch resourcePath responseLatency responseLength routeKey stage status \
    tlsVersion tunnel.bytesReceived tunnel.bytesSent tunnel.closeReason tunnel.duration \
    units waf.error waf.latency waf.status wafResponseCode webaclArn xrayTraceId";
/// The start of the variables with a token's claims.
const CLAIMS: &str = "authorizer.claims.";

/// Checks the name of each variable in a text.
pub(crate) fn check(text: &str) -> Result<(), String> {
    let rests = ["$context.", "${context."].into_iter().flat_map(|it| text.split(it).skip(1));
    for rest in rests {
        let mut parts = rest.split(|it: char| !it.is_ascii_alphanumeric() && !"_.".contains(it));
        let name = parts.next().unwrap_or_default().trim_end_matches('.');
        if !NAMES.split(' ').any(|it| it == name) && !name.starts_with(CLAIMS) {
            let whole = NAMES.split(' ').find(|it| it.ends_with(&format!(".{name}")));
            let advice = match whole.or_else(|| likely(name, NAMES.split(' '))) {
                Some(meant) => format!("did you mean $context.{meant}?"),
                None => format!(
                    "expected authorizer.claims.NAME, or one of {}",
                    NAMES.replace(' ', ", ")
                ),
            };
            return Err(format!("unknown variable $context.{name:.100}; {advice}"));
        }
    }
    Ok(())
}
