// Sends the calls of the Serverless Framework 3 to Turnpike and the emulator; see stacks.md.
// Its AWS SDK, version 2, reads no endpoints from the environment.
const Module = require("node:module");

const endpoint = process.env.AWS_ENDPOINT_URL_CLOUDFORMATION || process.env.AWS_ENDPOINT_URL;
if (!endpoint) throw new Error('No endpoint is set. Run: eval "$(turnpike env --deploy-tools)"');

// The SDK's names of the services that can have their own endpoint, with the variables' suffixes.
const services = {
  acm: "ACM",
  apigateway: "API_GATEWAY",
  apigatewayv2: "APIGATEWAYV2",
  cloudformation: "CLOUDFORMATION",
  cloudwatch: "CLOUDWATCH",
  cloudwatchlogs: "CLOUDWATCH_LOGS",
  iam: "IAM",
  lambda: "LAMBDA",
  s3: "S3",
  ssm: "SSM",
  sts: "STS",
};
const others = process.env.AWS_ENDPOINT_URL || endpoint;
const settings = { endpoint: others, s3ForcePathStyle: true };
for (const [name, suffix] of Object.entries(services)) {
  settings[name] = { endpoint: process.env[`AWS_ENDPOINT_URL_${suffix}`] || others };
}

// The framework and its plugins may each have a copy of the SDK.
const load = Module.prototype.require;
Module.prototype.require = function (name) {
  const loaded = load.call(this, name);
  if (name === "aws-sdk") loaded.config.update(settings, true);
  return loaded;
};
