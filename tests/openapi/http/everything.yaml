# All that the document of an HTTP API can say. BACKEND and ISSUER are filled in by the tests.
openapi: 3.0.1
info: { title: everything, version: 1.10, description: Café orders }
tags:
  - { name: "turnpike:rest-features", x-amazon-apigateway-tag-value: api-keys validation templates }
  - { name: only groups operations }
x-amazon-apigateway-importexport-version: 1.0
x-amazon-apigateway-cors: { allowOrigins: ["https://a.example"], allowCredentials: true, maxAge: 60 }
paths:
  /$default:
    x-amazon-apigateway-any-method:
      isDefaultRoute: true
      x-amazon-apigateway-integration: { $ref: "#/components/x-amazon-apigateway-integrations/echo" }
  /keyed:
    get:
      security: [{ key: [] }]
      x-amazon-apigateway-integration: { $ref: "#/components/x-amazon-apigateway-integrations/echo" }
  /private:
    get:
      security: [{ tokens: [read] }]
      x-amazon-apigateway-integration: { $ref: "#/components/x-amazon-apigateway-integrations/echo" }
  /orders/{id}:
    get:
      operationId: getOrder
      x-amazon-apigateway-integration:
        type: HTTP_PROXY
        httpMethod: get
        uri: http://BACKEND/order/{id}
        payloadFormatVersion: 1.0
        timeoutInMillis: "5000"
        requestParameters:
          overwrite:querystring.who: $request.header.who
          remove:header.x-secret: ""
        responseParameters:
          200: { "overwrite:statuscode": 203 }
  /orders:
    post:
      parameters: [{ name: shop, in: query, required: true }]
      requestBody:
        content:
          application/json:
            schema: { $ref: "#/components/schemas/Order" }
      x-amazon-apigateway-integration:
        type: mock
        passthroughBehavior: never
        requestTemplates: { application/json: '{"statusCode": 200}' }
        responses:
          default:
            statusCode: 201
            responseParameters: { method.response.header.X-Made: "'yes'" }
            responseTemplates: { application/json: '{"made": true}' }
          5\d\d: { statusCode: 502 }
components:
  schemas:
    Order:
      type: object
      required: [count]
      properties:
        count: { $ref: "#/components/schemas/Count" }
    Count: { type: integer }
  securitySchemes:
    key: { type: apiKey, in: header, name: x-api-key }
    tokens:
      type: openIdConnect
      openIdConnectUrl: ISSUER/.well-known/openid-configuration
      x-amazon-apigateway-authorizer:
        type: jwt
        identitySource: $request.header.Authorization
        jwtConfiguration: { audience: [client-1] }
  x-amazon-apigateway-integrations:
    echo: { type: http_proxy, httpMethod: ANY, uri: "http://BACKEND", payloadFormatVersion: "1.0" }
    unused:
      type: aws_proxy
      integrationSubtype: SQS-SendMessage
      credentials: arn:aws:iam::${AWS::AccountId}:role/sender
      payloadFormatVersion: "1.0"
      requestParameters: { QueueUrl: $stageVariables.queue, MessageBody: $request.body }
