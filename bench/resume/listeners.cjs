// Light clients that count deliveries: node listeners.cjs KIND URL…
// Each line of input names a number of clients and of deliveries, and is echoed once both are reached.
const { once } = require('node:events');
const readline = require('node:readline');
const { setTimeout: delay } = require('node:timers/promises');
const { WebSocket } = require('ws');

const PROTOCOL = 'json.reliable.webpubsub.azure.v1';
const [kind, ...urls] = process.argv.slice(2);
let clients = 0;
let deliveries = 0;

/**
 * Acknowledges once a second, as the real clients do.
 * @param {string} url
 * @returns {Promise<string>} the query that resumes the connection
 */
async function resumable(url) {
  const socket = new WebSocket(url, PROTOCOL);
  const { connectionId, reconnectionToken } = JSON.parse((await once(socket, 'message'))[0]);
  let sequenceId = 0;
  let acknowledged = 0;
  socket.on('message', () => {
    sequenceId++;
    deliveries++;
  });
  setInterval(() => {
    if (acknowledged < sequenceId) socket.send(JSON.stringify({ type: 'sequenceAck', sequenceId }));
    acknowledged = sequenceId;
  }, 1000);
  return `?awps_connection_id=${connectionId}&awps_reconnection_token=${reconnectionToken}`;
}

/** @param {number} index */
async function open(index) {
  const url = urls[index % urls.length];
  if (kind === 'resumable') return resumable(url);
  if (kind === 'moved') return resumable(urls[(index + 2) % urls.length] + (await resumable(url)));
  const socket = new WebSocket(url);
  if (kind === 'ordinary') return once(socket.on('message', () => deliveries++), 'open');
  await once(socket, 'message');
  socket.send('40');
  await once(socket, 'message');
  return socket.on('message', (data) => (String(data) === '2' ? socket.send('3') : deliveries++));
}

async function main() {
  for await (const line of readline.createInterface({ input: process.stdin })) {
    const [wanted, expected] = line.split(' ').map(Number);
    await Promise.all(Array.from({ length: 16 }, async () => {
      while (clients < wanted) await open(clients++);
    }));
    const deadline = Date.now() + 60_000;
    while (deliveries < expected && Date.now() < deadline) await delay(20);
    console.log(clients, deliveries);
  }
}

main();
