// The runtime interface client for Node.js, used where AWS's own (aws-lambda-ric) is not among the
// function's modules. It fetches events from the Lambda Runtime API, passes each to the function's
// handler, and posts what that returns, resolves to, or calls back with.

import fs from 'node:fs'
import http from 'node:http'
import { createRequire } from 'node:module'
import path from 'node:path'
import { Writable } from 'node:stream'
import { finished } from 'node:stream/promises'
import { pathToFileURL } from 'node:url'
import util from 'node:util'

import layout from './preload/layout.cjs'

const PREFIX = '/2018-06-01/runtime'
const [host, port] = process.env.AWS_LAMBDA_RUNTIME_API.split(':')
const agent = new http.Agent({ keepAlive: true, maxSockets: 1 })

function call(method, place, body, headers = {}) {
  return new Promise((resolve, reject) => {
    if (body !== undefined) headers['Content-Length'] = Buffer.byteLength(body)
    const request = http.request({ host, port, agent, method, path: PREFIX + place, headers }, response => {
      const pieces = []
      response.on('data', piece => pieces.push(piece))
      response.on('end', () =>
        resolve({ status: response.statusCode, headers: response.headers, body: Buffer.concat(pieces).toString() }))
      response.on('error', reject)
    })
    request.on('error', reject)
    request.end(body)
  })
}

class Unloadable extends Error {
  constructor(kind, message) {
    super(message)
    this.name = kind
  }
}

function described(error) {
  if (error instanceof Error) {
    return {
      errorType: error.name,
      errorMessage: layout.withAdvice(error.message),
      trace: (error.stack || `${error.name}: ${error.message}`).split('\n'),
    }
  }
  return { errorType: typeof error, errorMessage: String(error), trace: [] }
}

const logsJson = process.env.AWS_LAMBDA_LOG_FORMAT === 'JSON'

// Logs an error, and returns what callers are told of it.
function show(error) {
  const told = described(error)
  console.error(logsJson ? error : JSON.stringify({ ...told, trace: undefined, stack: told.trace }))
  return told
}

async function report(place, error) {
  const told = show(error)
  await call('POST', place, JSON.stringify(told), {
    'Content-Type': 'application/json',
    'Lambda-Runtime-Function-Error-Type': told.errorType,
  })
}

// Resolves a module's name without an extension to its file.
function find(base) {
  const endings = ['', '.js', '.mjs', '.cjs', '/index.js', '/index.mjs']
  return endings.map(ending => base + ending).find(file => fs.statSync(file, { throwIfNoEntry: false })?.isFile())
}

// A handler may also name a module that a layer provides.
function findInLayers(root, name) {
  try {
    const file = createRequire(path.join(root, 'function.js')).resolve(name)
    return path.isAbsolute(file) ? file : undefined
  } catch {
    return undefined
  }
}

async function load(root, handler) {
  const parts = /^(.*\/)?([^/.]*)\.(.+)$/.exec(handler)
  if (!parts) throw new Unloadable('Runtime.MalformedHandlerName', 'Bad handler')
  const [, folder = '', name, members] = parts
  const file = find(path.resolve(root, folder, name)) ?? findInLayers(root, folder + name)
  if (!file) {
    throw new Unloadable('Runtime.ImportModuleError',
      `Error: Cannot find module '${name}'\nRequire stack:\n- ${path.join(root, folder)}`)
  }
  let module
  try {
    module = await loadFile(file)
  } catch (error) {
    if (error?.code === 'MODULE_NOT_FOUND' || error?.code === 'ERR_MODULE_NOT_FOUND') {
      throw new Unloadable('Runtime.ImportModuleError', String(error))
    }
    if (error instanceof SyntaxError) throw new Unloadable('Runtime.UserCodeSyntaxError', String(error))
    throw error
  }
  const findIn = owner => members.split('.').reduce((value, member) => value?.[member], owner)
  const function_ = findIn(module) ?? findIn(module?.default)
  if (function_ === undefined) throw new Unloadable('Runtime.HandlerNotFound', `${handler} is undefined or not exported`)
  if (typeof function_ !== 'function') throw new Unloadable('Runtime.HandlerNotFound', `${handler} is not a function`)
  return function_
}

async function loadFile(file) {
  if (layout.prepareImport(file) || file.endsWith('.mjs')) return import(pathToFileURL(file))
  try {
    return createRequire(import.meta.url)(file)
  } catch (error) {
    // An ES module: the package's `type` is `module`.
    if (error?.code === 'ERR_REQUIRE_ESM' || error?.code === 'ERR_REQUIRE_ASYNC_MODULE') {
      return import(pathToFileURL(file))
    }
    throw error
  }
}

function context(headers, settings) {
  const deadline = Number(headers['lambda-runtime-deadline-ms'])
  const client = headers['lambda-runtime-client-context']
  return {
    clientContext: client ? JSON.parse(client) : undefined,
    awsRequestId: headers['lambda-runtime-aws-request-id'],
    invokedFunctionArn: headers['lambda-runtime-invoked-function-arn'],
    tenantId: headers['lambda-runtime-aws-tenant-id'],
    functionName: process.env.AWS_LAMBDA_FUNCTION_NAME,
    functionVersion: process.env.AWS_LAMBDA_FUNCTION_VERSION,
    memoryLimitInMB: process.env.AWS_LAMBDA_FUNCTION_MEMORY_SIZE,
    logGroupName: process.env.AWS_LAMBDA_LOG_GROUP_NAME,
    logStreamName: process.env.AWS_LAMBDA_LOG_STREAM_NAME,
    getRemainingTimeInMillis: () => Math.max(deadline - Date.now(), 0),
    get callbackWaitsForEmptyEventLoop() { return settings.waits },
    set callbackWaitsForEmptyEventLoop(waits) { settings.waits = waits },
  }
}

// From nodejs24.x on, a handler that takes no callback can return its result without a promise.
const mayReturnValue = Number(/nodejs(\d+)/.exec(process.env.AWS_EXECUTION_ENV ?? '')?.[1]) >= 24
// An arrow function that responds through its context often returns a timer, a server or a request.
const isHandle = value => typeof (value?.unref ?? value?.emit) === 'function'

// The handler's result: from a promise, a callback, or one of the context's deprecated methods. As
// at AWS, the first of them counts, so an async handler can use its callback.
function ask(handler, event, headers) {
  return new Promise((resolve, reject) => {
    const settings = { waits: true }
    const about = context(headers, settings)
    let said = null
    const conclude = () => {
      process.removeListener('beforeExit', conclude)
      if (said?.failed) reject(said.error)
      else resolve(said?.answer ?? null)
    }
    const finish = result => { said ??= result; conclude() }
    const callback = (error, answer) => {
      said ??= { failed: Boolean(error), error, answer }
      // A response waits for an empty event loop, unless the function disables that.
      if (said.failed || !settings.waits) conclude()
    }
    about.done = (error, answer) => finish({ failed: Boolean(error), error, answer })
    about.succeed = answer => finish({ answer })
    about.fail = error => finish({ failed: true, error: error ?? 'handled' })
    process.on('beforeExit', conclude)
    try {
      const returned = handler(event, about, callback)
      const isValue = mayReturnValue && handler.length < 3 && returned !== undefined && !isHandle(returned)
      if (isValue || typeof returned?.then === 'function') Promise.resolve(returned).then(about.succeed, about.fail)
    } catch (error) {
      about.fail(error)
    }
  })
}

// Handlers that write their response to a stream.
const streaming = new WeakSet()

// A response that is sent to the Runtime API while the function writes it.
class Answer extends Writable {
  type = 'application/octet-stream'
  request = null
  sent = null

  constructor(id) {
    super()
    this.id = id
    this.ended = finished(this)
    // A failure is told to who waits for the end, and nobody need wait for it.
    this.ended.catch(() => {})
    this.on('error', () => {})
  }

  _write(piece, encoding, done) {
    if (piece.length === 0) return done()
    this.open().write(piece, encoding, done)
  }

  _final(done) {
    this.open().end()
    this.sent.then(() => done(), done)
  }

  setContentType(type) {
    this.type = type
  }

  open() {
    if (this.request) return this.request
    const headers = {
      'Content-Type': this.type,
      'Lambda-Runtime-Function-Response-Mode': 'streaming',
      'Transfer-Encoding': 'chunked',
      Trailer: 'Lambda-Runtime-Function-Error-Type, Lambda-Runtime-Function-Error-Body',
    }
    const path = `${PREFIX}/invocation/${this.id}/response`
    this.sent = new Promise((resolve, reject) => {
      this.request = http.request({ host, port, agent, method: 'POST', path, headers }, response => {
        response.resume()
        response.on('end', resolve)
      })
      this.request.on('error', reject)
    })
    this.sent.catch(error => this.destroy(error))
    return this.request
  }

  // Ends a response that has begun with what went wrong.
  async fail(error) {
    const told = show(error)
    // What was written before is sent first.
    await new Promise(resolve => this.write(Buffer.alloc(0), resolve))
    this.request.addTrailers({
      'Lambda-Runtime-Function-Error-Type': told.errorType,
      'Lambda-Runtime-Function-Error-Body': Buffer.from(JSON.stringify(told)).toString('base64'),
    })
    this.request.end()
    await this.sent
  }
}

globalThis.awslambda = {
  streamifyResponse(handler) {
    streaming.add(handler)
    return handler
  },
  HttpResponseStream: {
    // Status and headers precede the body, separated by eight zero bytes.
    from(answer, about) {
      answer.setContentType('application/vnd.awslambda.http-integration-response')
      answer.write(JSON.stringify(about))
      answer.write(Buffer.alloc(8))
      return answer
    },
  },
}

async function askStreaming(handler, event, headers) {
  const answer = new Answer(headers['lambda-runtime-aws-request-id'])
  try {
    await handler(event, answer, context(headers, {}))
    await answer.ended
  } catch (error) {
    if (!answer.request) throw error
    await answer.fail(error).catch(() => {})
  }
}

// The URL at which a stack waits for a custom resource. An event must not name any other: whoever
// invokes a function could take TLS from its calls.
const RESPONSE_URL = /^http:\/\/\[?([\da-f.:]+)\]?:(\d+)(\/_signals\/[\w/-]+)$/
let expected = null
let takesResponses = false

// Providers of custom resources, the CDK's among them, take only host and path of that URL and call
// them by HTTPS at port 443, where all of AWS's are. Such a call goes to the URL as it is.
async function expectResponse(event) {
  expected = typeof event?.ResponseURL === 'string' ? RESPONSE_URL.exec(event.ResponseURL) : null
  if (!expected || takesResponses) return
  takesResponses = true
  // Loaded only now: it would add to every cold start.
  const { Agent } = await import('node:https')
  const [addRequest, plain] = [Agent.prototype.addRequest, new http.Agent()]
  Agent.prototype.addRequest = function (request, options) {
    const [, host, port, path] = expected ?? []
    if (request.path !== path) return addRequest.call(this, request, options)
    request.shouldKeepAlive = false
    plain.addRequest(request, { host, port })
  }
}

let current = null
let tenantId

// Makes each line of the console JSON, as AWS's runtime does where a function logs JSON.
function setUpLogging() {
  if (!logsJson) return
  const levels = ['TRACE', 'DEBUG', 'INFO', 'WARN', 'ERROR', 'FATAL']
  const least = levels.indexOf(process.env.AWS_LAMBDA_LOG_LEVEL || 'INFO')
  const methods = { trace: 'TRACE', debug: 'DEBUG', log: 'INFO', info: 'INFO', warn: 'WARN', error: 'ERROR' }
  for (const [method, level] of Object.entries(methods)) {
    console[method] = (...said) => {
      if (levels.indexOf(level) < least) return
      const timestamp = new Date().toISOString()
      const message = said.length === 1 && !(said[0] instanceof Error) ? said[0] : util.format(...said)
      const line = { timestamp, level, requestId: current ?? undefined, tenantId, message }
      const error = said.find(value => value instanceof Error)
      if (error) {
        line.errorType = error.name
        line.errorMessage = error.message
        line.stackTrace = (error.stack || '').split('\n')
      }
      let text
      try {
        text = JSON.stringify(line)
      } catch {
        text = JSON.stringify({ ...line, message: util.format(...said) })
      }
      process.stdout.write(text + '\n')
    }
  }
}

for (const [event, kind] of [['uncaughtException', null], ['unhandledRejection', 'Runtime.UnhandledPromiseRejection']]) {
  process.on(event, async error => {
    const told = kind ? Object.assign(new Error(`${error?.name ?? 'Error'}: ${error?.message ?? error}`), { name: kind }) : error
    await report(current ? `/invocation/${current}/error` : '/init/error', told).catch(() => {})
    process.exit(128 + 1)
  })
}

// AWS's own runtime interface client, if the package contains it.
async function own(root) {
  try {
    const found = createRequire(path.join(root, 'function.js')).resolve('aws-lambda-ric')
    return (await import(pathToFileURL(found))).run
  } catch {
    return undefined
  }
}

async function main() {
  const run = await own(process.env.LAMBDA_TASK_ROOT)
  if (run) return run(process.env.LAMBDA_TASK_ROOT, process.argv[2])
  setUpLogging()
  let handler
  try {
    handler = await load(process.env.LAMBDA_TASK_ROOT, process.argv[2])
  } catch (error) {
    await report('/init/error', error)
    process.exit(1)
  }
  for (;;) {
    const next = await call('GET', '/invocation/next')
    if (next.status !== 200) process.exit(1)
    current = next.headers['lambda-runtime-aws-request-id']
    tenantId = next.headers['lambda-runtime-aws-tenant-id']
    const trace = next.headers['lambda-runtime-trace-id']
    if (trace) process.env._X_AMZN_TRACE_ID = trace
    try {
      const event = JSON.parse(next.body)
      await expectResponse(event)
      if (streaming.has(handler)) {
        await askStreaming(handler, event, next.headers)
        current = null
        continue
      }
      const answer = await ask(handler, event, next.headers)
      const body = answer === undefined ? 'null' : JSON.stringify(answer) ?? 'null'
      await call('POST', `/invocation/${current}/response`, body, { 'Content-Type': 'application/json' })
    } catch (error) {
      await report(`/invocation/${current}/error`, error)
    }
    current = null
  }
}

main()
