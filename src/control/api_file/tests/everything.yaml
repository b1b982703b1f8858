name: shop
backend: http://localhost:8000
backend-host: own
backend-credential: {env: SHOP_TOKEN, header: x-token}
stage: live
openapi: openapi.json
validate: off
auth:
  key: true
  jwt: {issuer: https://login.example.com, audience: shop}
key-sources: [x-api-key]
plans:
  free: {quota: 1000/day, rate: 10/second, burst: 20, rate-limit-headers: on}
  pro: {availability: prefer-serving, counts: units}
cors: {origins: [https://app.example.com], credentials: true, max-age: 1h}
allow: [192.0.2.0/24, "2001:db8::/32"]
deny: 192.0.2.7
attacks: {action: block, except: [SQLi_BODY]}
limits: {per-address: 300/minute, rate: 500/second, body: 10MiB, timeout: 30s}
headers:
  request: {x-tenant: acme, x-debug: null}
  response: {x-version: 1.10}
cache: {ttl: 5m, headers: [x-tenant]}
compress: on
logs: on
unlisted: reject
routes:
  GET /health: {auth: none, backend: http://localhost:8001, rate: 1/second}
  /admin/{rest+}:
    auth: {key: true, jwt: {scopes: admin}}
    headers: {request: {x-admin: "yes"}}
    cost: {json: [$.usage.input, $..output], reserve: 4000}
  /old/{rest+}: {redirect: "/new/{rest}"}
  /v1/{rest+}: {rewrite: "/api/{rest}", allow: 192.0.2.1, limits: {per-address: 5/minute, body: 10KB}}
  GET /gone: {respond: {status: 410, body: Gone}}
tests: {request: GET /gone, from: 192.0.2.7, expect: 403}
portal: {name: Shop, offers: {free: {price: $0, approval: true}}}
environments:
  production:
    backend: {url: [http://shop-1:8000, http://shop-2:8000], health: /health, sticky: cookie}
    plans:
      free: {quota: 5/month}
      pro: off
    allow: off
    logs: {format: $context.requestId $context.authorizer.claims.sub $context.tunnel.closeReason.}
    limits: {body: 1GiB}
    headers: {request: {x-tenant: live}}
    routes:
      /admin/{rest+}: {rate: 1/second}
    domain: [api.example.com/shop, shop.example.com]
    domain-only: on
    rollout: {steps: [10, 50], hold: 5m, max-error-rate: +0.5%, max-slowdown: off}
