swagger: "2.0"
info: { title: paths, version: "1" }
basePath: /v1
x-ok: &ok { responses: { "200": { description: OK } } }
paths:
  /: { get: *ok }
  /users/@me: { get: *ok }
  /teams/{id}: { get: *ok }
  /teams/{team}/members/{id}/:
    parameters: [{ name: team, in: path, required: true, type: string }]
    get: *ok
  /jobs/{id}:cancel: { post: *ok }
  /jobs/{id}:retry: { post: *ok }
  /reports/{name}.{format}: { get: *ok }
  /typed/{id:int}: { get: *ok }
  /static/**: { get: *ok }
  /search?q={q}: { get: *ok }
  /mocked:
    get:
      <<: *ok
      x-amazon-apigateway-integration:
        type: mock
        requestTemplates: { application/json: '{"statusCode": 200}' }
        responses:
          default:
            statusCode: "200"
            responseTemplates: { application/json: '{"path": "${AWS::Region}"}' }
