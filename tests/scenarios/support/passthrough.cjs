// Servers and clients of Socket.IO, graphql-ws and gRPC: node passthrough.cjs ROLE [ARGUMENT…].
const assert = require("node:assert/strict");
const { once } = require("node:events");
const http = require("node:http");

const listen = (server) => server.listen(0, "127.0.0.1", () => console.log(server.address().port));
const same = (bytes) => bytes;
const method = (name, requestStream, responseStream) => ({
  path: `/shop.Orders/${name}`,
  requestStream,
  responseStream,
  requestSerialize: Buffer.from,
  requestDeserialize: same,
  responseSerialize: Buffer.from,
  responseDeserialize: String,
});
const orders = {
  echo: method("Echo", false, false),
  count: method("Count", false, true),
  join: method("Join", true, false),
  chat: method("Chat", true, true),
};

const roles = {
  "ws-server"() {
    const server = http.createServer((_, response) => response.end("plain"));
    const { WebSocketServer } = require("ws");
    // Autobahn sends a message in more fragments than the default allows.
    const options = { server, perMessageDeflate: true, maxFragments: 2 ** 17 };
    new WebSocketServer(options).on("connection", (socket) => {
      socket.on("error", () => {});
      socket.on("message", (data, binary) => socket.send(data, { binary }));
    });
    listen(server);
  },

  "socket.io-server"() {
    const server = http.createServer();
    require("socket.io")(server).on("connection", (socket) =>
      socket.on("who", (reply) => reply(server.address().port)),
    );
    listen(server);
  },

  // Prints the port of each session's server.
  async "socket.io-client"(url, options) {
    for (let session = 0; session < 6; session++) {
      const socket = require("socket.io-client")(url, { forceNew: true, ...JSON.parse(options) });
      socket.on("connect_error", assert.ifError);
      const upgraded = new Promise((resolve) => socket.io.engine.once("upgrade", resolve));
      const port = await socket.emitWithAck("who");
      assert.equal((await upgraded).name, "websocket");
      assert.equal(await socket.emitWithAck("who"), port);
      console.log(port);
      socket.close();
    }
  },

  "graphql-server"() {
    const server = http.createServer();
    const schema = require("graphql").buildSchema("type Query {a: Int} type Subscription {n: Int}");
    async function* n() {
      for (const value of [1, 2, 3]) yield { n: value };
    }
    const sockets = new (require("ws").WebSocketServer)({ server });
    require("graphql-ws/use/ws").useServer({ schema, roots: { subscription: { n } } }, sockets);
    listen(server);
  },

  async "graphql-client"(...urls) {
    for (const url of urls) {
      const client = require("graphql-ws").createClient({ url, webSocketImpl: require("ws") });
      for await (const event of client.iterate({ query: "subscription {n}" })) {
        console.log(event.data.n);
      }
    }
  },

  "grpc-server"() {
    const grpc = require("@grpc/grpc-js");
    const server = new grpc.Server();
    server.addService(orders, {
      echo: (call, reply) => reply(null, call.request),
      count(call) {
        for (let number = 0; number < Number(call.request); number++) call.write(`${number}`);
        call.end();
      },
      join(call, reply) {
        const all = [];
        call.on("data", (it) => all.push(it)).on("end", () => reply(null, Buffer.concat(all)));
      },
      chat: (call) => call.on("data", (it) => call.write(it)).on("end", () => call.end()),
    });
    const credentials = grpc.ServerCredentials.createInsecure();
    server.bindAsync("127.0.0.1:0", credentials, (_, port) => console.log(port));
  },

  async "grpc-client"(authority, ...addresses) {
    const grpc = require("@grpc/grpc-js");
    const Client = grpc.makeGenericClientConstructor(orders);
    const options = { "grpc.default_authority": authority, "grpc.enable_http_proxy": 0 };
    const result = (start) => new Promise((done) => start((error, it) => done(error?.code ?? it)));
    for (const address of addresses) {
      const client = new Client(address, grpc.credentials.createInsecure(), options);
      for (let call = 0; call < 120; call++) {
        assert.equal(await result((reply) => client.echo("hello", reply)), "hello");
      }
      assert.deepEqual(await client.count("3").toArray(), ["0", "1", "2"]);
      assert.equal(await result((reply) => client.join(reply).end("a")), "a");
      const chat = client.chat();
      for (const word of ["ping", "pong"]) {
        chat.write(word);
        assert.deepEqual(await once(chat, "data"), [word]);
      }
      chat.end();
      assert.equal((await once(chat, "status"))[0].code, grpc.status.OK);
      const missing = (reply) => client.makeUnaryRequest("/no.Such/Call", Buffer.from, String, "", reply);
      console.log(grpc.status[await result(missing)]);
      client.close();
    }
  },
};

roles[process.argv[2]](...process.argv.slice(3));
