//! APIs that serve a stack's static files name its bucket at AWS, but the bucket is in the emulator.

use crate::Stacks;
use crate::client::Request;
use crate::stack::Stack;
use turnpike_control::wire::Error;

/// Rewrites the URLs of the stack's emulated buckets in a call that configures an API.
pub(super) fn localize(
    stacks: &Stacks,
    (stack, region): (&Stack, &str),
    request: Request,
    warn: impl Fn(String),
) -> Result<Request, Error> {
    let is_for_api = ["/restapis", "/v2/apis"].iter().any(|it| request.path.starts_with(it));
    let body =
        (is_for_api && stacks.control.settings.forwards).then(|| str::from_utf8(&request.body));
    let Some(body) = body.and_then(Result::ok).filter(|it| it.contains(".s3.")) else {
        return Ok(request);
    };
    let emulator = stacks.control.aws.endpoint("s3", region).ok().filter(|it| it.is_emulator());
    let Some(emulator) = emulator.map(|it| it.url()) else { return Ok(request) };
    let (mut body, resources) = (body.to_owned(), stacks.store.resources(stack)?);
    for bucket in resources.values().filter(|it| it.kind == "AWS::S3::Bucket").map(|it| &it.id) {
        for service in ["s3".to_owned(), format!("s3.{region}")] {
            let at_aws = format!("https://{bucket}.{service}.amazonaws.com/");
            if body.contains(&at_aws) {
                body = body.replace(&at_aws, &format!("{emulator}/{bucket}/"));
                warn(format!("The URLs of the bucket {bucket} now name the emulator."));
            }
        }
    }
    Ok(request.body(body))
}
