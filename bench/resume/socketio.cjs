// One Socket.IO server with connection state recovery. It broadcasts the body of each POST.
const http = require('node:http');
const { text } = require('node:stream/consumers');
const { Server } = require('socket.io');

const server = http.createServer(async (request, response) => {
  io.to('room').emit('message', await text(request));
  response.end();
});
const io = new Server(server, { connectionStateRecovery: {}, transports: ['websocket'] });
io.on('connection', (socket) => socket.join('room'));
server.listen(Number(process.argv[2]), '127.0.0.1', () => console.log('ready'));
