// Sends a custom resource's response. It logs neither the URL nor the data: both may be secret.

exports.SUCCESS = "SUCCESS";
exports.FAILED = "FAILED";

// Ends the invocation once the response is taken. An async handler awaits the result.
exports.send = async (event, context, status, data, physicalResourceId, noEcho) => {
  const { ResponseURL, StackId, RequestId, LogicalResourceId } = event;
  const body = JSON.stringify({
    StackId,
    RequestId,
    LogicalResourceId,
    Status: status,
    Reason: `See the log stream ${context.logStreamName}`,
    PhysicalResourceId: physicalResourceId || context.logStreamName,
    NoEcho: Boolean(noEcho),
    Data: data,
  });
  const { request } = require(ResponseURL.startsWith("https:") ? "https" : "http");
  const { statusCode } = await new Promise((resolve, reject) => {
    request(ResponseURL, { method: "PUT", agent: false }, (answer) => resolve(answer.resume()))
      .on("error", reject)
      .end(body);
  });
  if (statusCode >= 300) throw new Error(`The response was refused with status ${statusCode}`);
  context.done?.();
};
