openapi: 3.0.4
info: { title: Shop.Api, version: "1.0" }
paths:
  /orders:
    get:
      responses: { "200": { description: OK }, 4XX: { description: Client error } }
    post:
      requestBody:
        content:
          application/json: { schema: { $ref: "#/components/schemas/Shop.Models.Order`1[[Int32]]" } }
          application/*+json: { schema: { $ref: "#/components/schemas/Shop.Models.Order`1[[Int32]]" } }
      responses: { "200": { description: OK } }
  /orders/{id}:
    put:
      requestBody: { content: { application/json: { schema: {} } } }
      responses: { "200": { description: OK } }
    get:
      parameters:
        - { name: id, in: path, required: true, schema: { type: integer, format: int32 } }
        - { name: id, in: header, schema: { type: string } }
      responses: { "200": { description: OK } }
components:
  schemas:
    Shop.Models.Order`1[[Int32]]:
      type: object
      required: [item]
      additionalProperties: false
      properties:
        item: { type: string, minLength: 1 }
        note: { type: string, nullable: true }
