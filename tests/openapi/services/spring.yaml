openapi: 3.1.0
info: { title: OpenAPI definition, version: v0 }
servers: [{ url: "http://localhost:8080/shop", description: Generated server url }]
paths:
  /orders:
    get:
      parameters:
        - { name: pageable, in: query, required: true, schema: { $ref: "#/components/schemas/Pageable" } }
        - { name: state, in: query, required: true, schema: { type: string } }
      responses:
        "200":
          description: OK
          content: { "*/*": { schema: { $ref: "#/components/schemas/Page«Order»" } } }
    post:
      security: [{ basic: [] }]
      requestBody:
        required: true
        content:
          application/json;charset=UTF-8: { schema: { $ref: "#/components/schemas/Order" } }
      responses: { "200": { description: OK } }
  /orders/{id}:
    get:
      parameters: [{ name: id, in: path, required: true, schema: { type: integer, format: int64 } }]
      responses: { "200": { description: OK } }
components:
  securitySchemes:
    basic: { type: http, scheme: basic }
  schemas:
    Pageable: { type: object, properties: { page: { type: integer, minimum: 0 } } }
    Page«Order»:
      type: object
      properties: { content: { type: array, items: { $ref: "#/components/schemas/Order" } } }
    Order:
      type: object
      required: [item]
      discriminator: { propertyName: kind }
      oneOf: [{ $ref: "#/components/schemas/Gift" }]
      properties:
        item: { type: string, pattern: "(?i)\\p{Alpha}++(" }
        note: { type: [string, "null"] }
    Gift:
      allOf: [{ $ref: "#/components/schemas/Order" }, { properties: { to: { type: string } } }]
