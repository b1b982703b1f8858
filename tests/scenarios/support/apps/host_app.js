// Responds with the server's host, and reports the length of the request's body.
const [host, port] = process.argv.slice(2);
const server = require("node:http").createServer((request, response) => {
  let length = 0;
  request.on("data", (data) => (length += data.length));
  request.on("end", () => response.setHeader("X-Received", length).end(host));
});
server.listen(port, host);
process.on("SIGTERM", () => server.close());
