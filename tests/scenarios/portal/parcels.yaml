openapi: 3.0.3
info:
  title: Parcels
  version: "2.4"
  contact: {name: Developer support, email: support@example.com, url: "https://example.com/support"}
  license: {name: Apache 2.0}
  description: |
    Create shipments, buy labels and track parcels with **40 carriers** through one API.

    ## Rate limits

    | plan | requests per second | quota |
    | --- | --: | --: |
    | Free | 5 | 1,000 per month |
    | Business | 100 | 1,000,000 per month |

    > A request above the limit gets `429`. Retry it after the time in `Retry-After`.
tags:
  - {name: Shipments, description: "A shipment is one parcel on its way. See the [guide](https://example.com/guide)."}
  - {name: Tracking, description: Events that carriers report.}
security: [{api_key: []}]
paths:
  /shipments:
    get:
      tags: [Shipments]
      summary: List shipments
      description: Returns your shipments, newest first. Use `cursor` to get the next page.
      parameters:
        - name: status
          in: query
          description: Only shipments in these states.
          explode: false
          example: [created, in_transit]
          schema: {type: array, items: {$ref: "#/components/schemas/Status"}}
        - {name: limit, in: query, description: The page size., schema: {type: integer, minimum: 1, maximum: 100, default: 20}}
        - {name: cursor, in: query, description: The `next` value of the previous page., schema: {type: string}}
        - {name: page, in: query, deprecated: true, schema: {type: integer}}
      responses:
        "200":
          description: A page of shipments.
          headers:
            RateLimit-Remaining: {description: Requests left in this period., schema: {type: integer}}
          content:
            application/json:
              schema:
                type: object
                required: [items]
                properties:
                  items: {type: array, items: {$ref: "#/components/schemas/Shipment"}}
                  next: {type: string, nullable: true, example: c2hwXzQy}
        "429": {$ref: "#/components/responses/Problem"}
    post:
      tags: [Shipments]
      summary: Create a shipment
      description: |
        Buys a label and returns the shipment.

        - The address is validated first.
        - Repeating a request with the same `Idempotency-Key` buys **no second label**.
      parameters:
        - {name: Idempotency-Key, in: header, required: true, schema: {type: string, format: uuid}}
      requestBody:
        required: true
        content: {application/json: {schema: {$ref: "#/components/schemas/Shipment"}}}
      responses:
        "201":
          description: The shipment was created.
          content: {application/json: {schema: {$ref: "#/components/schemas/Shipment"}}}
        "400": {$ref: "#/components/responses/Problem"}
  /shipments/{id}:
    delete:
      tags: [Shipments]
      summary: Cancel a shipment
      parameters: [{$ref: "#/components/parameters/Id"}]
      responses:
        "204": {description: The label was refunded.}
        "404": {$ref: "#/components/responses/Problem"}
  /shipments/{id}/events:
    get:
      tags: [Tracking]
      summary: List tracking events
      deprecated: true
      parameters: [{$ref: "#/components/parameters/Id"}]
      responses:
        "200":
          description: The events, oldest first.
          content:
            application/json:
              examples:
                delivered: {summary: Delivered, value: [{at: "2025-03-02T10:15:00Z", status: delivered}]}
                none: {summary: Not scanned yet, value: []}
components:
  securitySchemes:
    api_key: {type: apiKey, in: header, name: x-api-key}
  parameters:
    Id: {name: id, in: path, required: true, description: The shipment's ID., schema: {type: string, pattern: "^shp_[0-9]{6}$"}}
  responses:
    Problem:
      description: The request failed.
      content: {application/json: {schema: {$ref: "#/components/schemas/Problem"}}}
  schemas:
    Status: {type: string, enum: [created, in_transit, delivered, returned]}
    Shipment:
      type: object
      required: [weight, destination]
      properties:
        id: {type: string, readOnly: true, example: shp_204881}
        status: {allOf: [{$ref: "#/components/schemas/Status"}], readOnly: true}
        weight: {type: number, description: The weight in kilograms., minimum: 0, exclusiveMinimum: true, maximum: 31.5, example: 2.4}
        insured: {type: boolean, default: false}
        destination:
          description: The place of delivery.
          oneOf: [{$ref: "#/components/schemas/Address"}, {$ref: "#/components/schemas/Locker"}]
          discriminator:
            propertyName: type
            mapping: {address: "#/components/schemas/Address", locker: "#/components/schemas/Locker"}
        returnOf: {allOf: [{$ref: "#/components/schemas/Shipment"}], readOnly: true}
        createdAt: {type: string, format: date-time, readOnly: true}
    Address:
      type: object
      required: [type, street, country]
      properties:
        type: {type: string}
        street: {type: string, maxLength: 70, example: 12 Harbor Road}
        country: {type: string, description: An ISO 3166 code., pattern: "^[A-Z]{2}$", example: US}
    Locker:
      type: object
      required: [type, number]
      properties: {type: {type: string}, number: {type: integer, minimum: 100}}
    Problem:
      type: object
      properties:
        message: {type: string, example: The request is invalid.}
        cause: {$ref: "#/components/schemas/Problem"}
