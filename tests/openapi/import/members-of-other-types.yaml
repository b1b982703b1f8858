# What can't be meant is told with its place.
openapi: 3.0.1
info: {title: Members, version: "1"}
paths:
  /orders:
    get:
      x-amazon-apigateway-integration:
        type: http
        httpMethod: GET
        uri: {host: orders.example.com}
        timeoutInMillis: 1.5
        cacheKeyParameters: method.request.querystring.q
        tlsConfig: true
        requestParameters: [a]
        requestTemplates: {application/json: {statusCode: 200}}
        responses:
          default: {statusCode: 200, responseTemplates: none}
          "404": {statusCode: 404, responseTemplates: {application/json: {found: false}}}
