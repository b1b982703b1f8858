// Redirects a Node.js function's requests for AWS's hosts and `@connections` to the service proxy.
//
// Endpoint variables do not reach old SDKs or clients with an endpoint of their own. A redirected
// request goes to the node over loopback without TLS. No other request changes, and neither do the
// TLS settings.
'use strict'

const http = require('node:http')
const { urlToHttpOptions } = require('node:url')

const [ORIGIN, PASS] = (process.env.TURNPIKE_SERVICE_PROXY ?? '').split('/_functions/')
const PROXY = { protocol: 'http:', hostname: '127.0.0.1', port: Number(ORIGIN.split(':')[2]) }
const HOSTS = process.env.TURNPIKE_PROXIED_HOSTS && new RegExp(process.env.TURNPIKE_PROXIED_HOSTS, 'i')
const KEY = process.env.TURNPIKE_PROXIED_KEY
// The public address of presigned URLs. The function's own calls need not go there.
const S3 = process.env.TURNPIKE_PROXIED_S3?.split('://')[1]
const AWS = /\.(amazonaws\.(com|com\.cn|eu)|api\.aws)$/
const CONNECTIONS = /^[^?]*[^?/]\/+(@|%40)(connections|groups|principals|all)(\/|\?|$)/
const GATEWAYS = /\.execute-api\.|(^|\.)localhost$|^127\.0\.0\.1$/i
// A quickstart's own names. They may not resolve, and the function does not trust their authority.
const LOCAL_HOSTS = /\.(amazonaws\.com|on\.aws)\.localhost(:\d+)?$/
const SCOPE = /(\/|%2F)execute-api(\/|%2F)aws4_request/
const MAX_REDIRECTS = 20
const agent = new http.Agent({ keepAlive: true })
const { request } = http

/**
 * Returns whether a server is AWS's endpoint of a service that the node has elsewhere.
 * @param {string} host
 * @param {number} port
 * @returns {boolean}
 */
function isEmulated(host, port) {
  return (port === 443 || port === 80) && Boolean(HOSTS && HOSTS.test(host.replace(/\.$/, '')))
}

/**
 * Returns a request's headers as an object with lowercase names.
 * @param {any} given An object, or a list of pairs that may be flattened.
 * @returns {Record<string, any>}
 */
function lowercase(given) {
  const flat = (Array.isArray(given) ? given.flat() : Object.entries(given ?? {}).flat())
  return Object.fromEntries(flat.flatMap((name, at) => (at % 2 ? [] : [[name.toLowerCase(), flat[at + 1]]])))
}

/**
 * Returns the options that send a request to the proxy, or nothing if it goes elsewhere.
 * @param {any} options
 * @param {number} defaultPort
 * @returns {http.RequestOptions | undefined}
 */
function redirected(options, defaultPort) {
  const [host, port] = [String(options.hostname || options.host || 'localhost'), Number(options.port || defaultPort)]
  // Some operations put a prefix before the proxy's address.
  const isProxy = port === PROXY.port && host.endsWith(PROXY.hostname)
  // A client certificate is for a domain name with mutual TLS, which the proxy cannot present.
  const hasCertificate = [options, options.agent?.options].some(it => it?.cert || it?.pfx)
  const signature = () => String(lowercase(options.headers).authorization)
  // Any site can have such a path, so the host or the signature has to confirm it.
  const isConnection = port === 443 && !hasCertificate && CONNECTIONS.test(options.path ?? '') &&
    (GATEWAYS.test(host) || SCOPE.test(signature() + options.path))
  const authority = port === 80 || port === 443 ? host : `${host}:${port}`
  const isS3 = () => S3 && authority.endsWith(S3) && signature().includes('/s3/aws4_request')
  // Only the cluster knows this key, so the call cannot succeed at AWS.
  const hasClusterSignature = () => KEY && (AWS.test(host) || isS3()) && signature().includes(`Credential=${KEY}/`)
  const isOwn = isProxy || LOCAL_HOSTS.test(host)
  if (options.socketPath || !(isOwn || isConnection || isEmulated(host, port) || hasClusterSignature())) return
  const headers = { host: authority, ...lowercase(options.headers), 'x-turnpike-function': PASS }
  return { ...options, ...PROXY, host: PROXY.hostname, headers, agent, createConnection: undefined, lookup: undefined }
}

/**
 * Covers both versions of the AWS SDK, and the libraries that are built on `http` and `https`.
 * @param {any} module
 * @param {number} defaultPort
 */
function redirectRequests(module, defaultPort) {
  for (const name of ['request', 'get']) {
    const original = module[name]
    module[name] = function (/** @type {any[]} */ ...given) {
      const [first, second] = given
      const url = typeof first === 'string' || first instanceof URL ? urlToHttpOptions(new URL(first)) : undefined
      const options = redirected({ ...url, ...(url ? second : first) }, defaultPort)
      if (!options) return original.apply(this, given)
      const started = request(options, given.find(it => typeof it === 'function'))
      return name === 'get' ? started.end() : started
    }
  }
}

/**
 * Sends a request of `fetch` to the proxy. `fetch` itself cannot set the `Host` header.
 * @param {Request} asked
 * @param {http.RequestOptions} options
 * @returns {Promise<Response>}
 */
async function fetchFromProxy(asked, options) {
  const body = Buffer.from(await asked.arrayBuffer())
  /** @type {http.IncomingMessage} */
  const response = await new Promise((resolve, reject) =>
    request({ ...options, method: asked.method, signal: asked.signal }, resolve).on('error', reject).end(body))
  const status = Number(response.statusCode)
  const isEmpty = asked.method === 'HEAD' || [204, 205, 304].includes(status)
  if (isEmpty) response.resume()
  const init = { status, statusText: response.statusMessage, headers: /** @type {any} */ (response.headers) }
  return new Response(isEmpty ? null : /** @type {any} */ (response), init)
}

function redirectFetch() {
  const original = globalThis.fetch
  if (!original) return
  globalThis.fetch = async function send(input, init, redirects = 0) {
    const own = input instanceof Request ? input : undefined
    const url = new URL(own?.url ?? String(input))
    const headers = [...new Headers(init?.headers ?? own?.headers)]
    const options = redirected({ ...urlToHttpOptions(url), headers }, url.protocol === 'https:' ? 443 : 80)
    if (!options) return original(input, init)
    const asked = new Request(input, init)
    // A body can add its content type.
    options.headers = { ...Object.fromEntries(asked.headers), ...options.headers }
    const response = await fetchFromProxy(asked, options)
    const next = [301, 302, 303, 307, 308].includes(response.status) && response.headers.get('location')
    const keepsMethod = response.status > 303 && asked.method !== 'GET'
    if (!next || keepsMethod || asked.redirect !== 'follow' || redirects >= MAX_REDIRECTS) return response
    await response.arrayBuffer()
    const to = new URL(next, url)
    const kept = headers.filter(([name]) => to.origin === url.origin && !name.startsWith('content-'))
    return send(to, { headers: kept, signal: asked.signal }, redirects + 1)
  }
}

/** Covers the SDK's clients that use HTTP/2, such as that of Kinesis. Emulators have only HTTP/1.1. */
function redirectHttp2() {
  /** @type {any} */
  const http2 = require('node:http2')
  const { Duplex, PassThrough } = require('node:stream')
  const { connect } = http2
  http2.connect = (/** @type {any} */ authority, /** @type {any[]} */ ...rest) => {
    const url = typeof authority === 'string' ? new URL(authority) : authority
    const server = { hostname: url.hostname ?? url.host, port: url.port || (url.protocol === 'http:' ? 80 : 443) }
    if (!redirected(server, 443)) return connect(authority, ...rest)
    const [up, down] = [new PassThrough(), new PassThrough()]
    const relay = http2.createServer((/** @type {any} */ asked, /** @type {any} */ response) => {
      const headers = Object.entries(asked.headers).filter(([name]) => !name.startsWith(':'))
      const options = redirected({ ...server, method: asked.method, path: asked.url, headers }, 443)
      const call = request(options ?? {}, reply => {
        for (const name of ['connection', 'keep-alive', 'transfer-encoding']) delete reply.headers[name]
        reply.pipe(response.writeHead(reply.statusCode, reply.headers))
      })
      asked.pipe(call.on('error', error => response.destroy(error)))
    })
    // Node.js's types omit this documented form.
    const join = /** @type {(pair: any) => import('node:stream').Duplex} */ (Duplex.from)
    relay.emit('connection', join({ readable: up, writable: down }))
    const createConnection = () => join({ readable: down, writable: up })
    return connect(ORIGIN, { createConnection }, rest.find(it => typeof it === 'function'))
  }
}

/** Makes other HTTP clients fail, instead of sending an emulated service's data to AWS. */
function blockOtherClients() {
  /** @type {any} */
  const tls = require('node:tls')
  const { connect } = tls
  tls.connect = (/** @type {any[]} */ ...given) => {
    const options = given.find(it => typeof it === 'object')
    const { host, port } = { port: given[0], host: given[1], ...options }
    if (!isEmulated(String(host), Number(port))) return connect(...given)
    throw new Error(`The node emulates ${host}. Use the endpoint in AWS_ENDPOINT_URL instead.`)
  }
}

/** Version 2 of the SDK reads no endpoint variables, so the URLs that it presigns would name AWS. */
function presignLocally() {
  /** @type {any} */
  const { prototype } = require('node:module')
  const load = prototype.require
  prototype.require = function (/** @type {string} */ name) {
    const loaded = load.call(this, name)
    if (name === 'aws-sdk' || name === 'aws-sdk/clients/s3') {
      const { config } = name === 'aws-sdk' ? loaded : load.call(this, 'aws-sdk/global')
      const own = { endpoint: process.env.TURNPIKE_PROXIED_S3, s3ForcePathStyle: true }
      // The function may still set an endpoint for all services.
      if (config && !config.s3) {
        Object.defineProperty(config, 's3', {
          configurable: true,
          get: () => (config.endpoint ? undefined : own),
          set(value) {
            Object.defineProperty(config, 's3', { value, writable: true, enumerable: true })
          },
        })
      }
    }
    return loaded
  }
}

if (PASS) {
  if (S3) presignLocally()
  redirectRequests(http, 80)
  redirectRequests(require('node:https'), 443)
  redirectFetch()
  if (HOSTS) {
    redirectHttp2()
    blockOtherClients()
  }
}
