// Real Web PubSub clients and their backend, with numbered messages in both directions.
// For each line of input, it prints a line once every client has sent and received again.
// At the end of input, it prints a report.
const { randomUUID } = require('node:crypto');
const http = require('node:http');
const readline = require('node:readline');
const { text } = require('node:stream/consumers');
const { setTimeout: delay } = require('node:timers/promises');
const { WebPubSubClient } = require('@azure/web-pubsub-client');
const aws4 = require('aws4');

const { url, count, pause, port, credentials } = JSON.parse(process.argv[2]);
const faults = {};
const fault = (name, number = 1) => number && (faults[name] = (faults[name] ?? 0) + number);
const totals = { sent: 0, received: 0, unknownCalls: 0, longestSilence: 0 };
const members = [];
const broadcasts = [];
let running = true;

async function backend(request, response) {
  const body = await text(request).catch(() => '');
  if (request.url === '/disconnect') fault('$disconnect');
  else if (body) {
    const { index, number } = JSON.parse(body);
    const step = number - members[index].routed;
    if (step !== 1) fault(step === 0 ? 'route repeated' : 'route out of order');
    members[index].routed = number;
  }
  response.end('reply');
}

// Returns whether the gateway acknowledged the call. It repeats attempts as AWS's SDKs do.
async function call(path, body, attempts) {
  const { hostname, port, host, pathname } = new URL(url + path);
  const id = randomUUID();
  for (let attempt = 1; attempt <= attempts; attempt++) {
    const headers = { host, 'amz-sdk-invocation-id': id, 'amz-sdk-request': `attempt=${attempt}` };
    const options = { hostname, port, path: pathname, method: 'POST', service: 'execute-api', headers, body };
    const status = await new Promise((resolve) => {
      const request = http.request(aws4.sign(options, credentials), (it) => resolve(it.resume().statusCode));
      request.on('error', () => resolve(500)).end(body);
    });
    if (status === 200) return true;
    if (status < 500 && status !== 429) fault(`status ${status}`);
  }
  totals.unknownCalls++;
  return false;
}

async function join() {
  const client = new WebPubSubClient(url.replace('http', 'ws'), { messageRetryOptions: { maxRetries: 60 } });
  const member = { client, sent: 0, routed: 0, replies: 0, posted: [], heard: { post: [], all: [] } };
  members.push(member);
  client.on('disconnected', () => fault('connection ended'));
  client.on('server-message', ({ message }) => {
    totals.received++;
    totals.longestSilence = Math.max(totals.longestSilence, Date.now() - (member.heardAt ?? Infinity));
    member.heardAt = Date.now();
    const [kind, number] = message.data.split(' ');
    if (kind === 'reply') return member.replies++;
    if (!member.heard[kind]) return fault('error frame');
    if (Number(number) <= member.heard[kind].at(-1)) fault('repeated or reordered');
    member.heard[kind].push(Number(number));
  });
  const connected = new Promise((resolve) => client.on('connected', resolve));
  await client.start();
  member.id = (await connected).connectionId;
}

async function repeat(interval, step) {
  for (let number = 1; running; number++) {
    await delay(interval * (number === 1 ? Math.random() : 1));
    await step(number);
  }
}

const talk = (member, index) => [
  repeat(pause, async (number) => {
    await member.client.sendEvent('message', { index, number }, 'json', { ackId: number });
    member.sent = number;
    totals.sent++;
  }),
  repeat(pause, async (number) => {
    if (await call(`/@connections/${encodeURIComponent(member.id)}`, `post ${number}`, 5)) member.posted.push(number);
  }),
];

async function until(condition) {
  const deadline = Date.now() + 90_000;
  while (!members.every(condition) && Date.now() < deadline) await delay(100);
  fault('stuck', members.length - members.filter(condition).length);
}

const missing = ({ heard, posted, sent, replies }) =>
  posted.filter((it) => !heard.post.includes(it)).length +
  broadcasts.filter((it) => !heard.all.includes(it)).length +
  Math.abs(sent - replies);

async function main() {
  if (port) http.createServer({ keepAliveTimeout: 0 }, backend).listen(port, '127.0.0.1', 8192);
  await Promise.all(Array.from({ length: 20 }, async () => {
    while (members.length < count) await join();
  }));
  const broadcast = async (number) => (await call('/@all', `all ${number}`, 1)) && broadcasts.push(number);
  const traffic = [...members.flatMap(talk), repeat(Math.min(pause, 1000), broadcast)];
  for await (const line of readline.createInterface({ input: process.stdin })) {
    const before = members.map(({ sent, heard }) => [sent, heard.all.length]);
    await until(({ sent, heard }, index) => sent > before[index][0] && heard.all.length > before[index][1]);
    console.log(line);
  }
  running = false;
  const { longestSilence } = totals;
  await Promise.all(traffic);
  await until((member) => missing(member) === 0);
  members.forEach((member) => fault('lost', missing(member)));
  console.log(JSON.stringify({ faults, ...totals, longestSilence }));
  process.exit();
}

main();
