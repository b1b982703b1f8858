openapi: 3.0.3
info:
  title: Pet store for partners
  version: "1.0"
  description: Browse the pets in stock, and add your own. Every request needs an API key.
tags:
  - name: Pets
    description: The pets that the store sells.
paths:
  /pets:
    get:
      operationId: listPets
      summary: List pets
      description: Returns all pets in stock, in the order of their IDs.
      tags: [Pets]
      security: [{api_key: []}]
      responses:
        "200":
          description: The pets.
          content:
            application/json:
              schema: {$ref: "#/components/schemas/Pets"}
      x-amazon-apigateway-integration:
        type: http_proxy
        httpMethod: GET
        uri: http://${stageVariables.backend}/pets
    post:
      operationId: addPet
      summary: Add a pet
      description: Adds a pet to the stock. The store assigns the pet's `id`.
      tags: [Pets]
      security: [{api_key: []}]
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/NewPet"}
      responses:
        "201":
          description: The new pet.
          content:
            application/json:
              schema: {$ref: "#/components/schemas/Pet"}
      x-amazon-apigateway-request-validator: body
      x-amazon-apigateway-integration:
        type: http_proxy
        httpMethod: POST
        uri: http://${stageVariables.backend}/pets
  /pets/{petId}:
    get:
      operationId: getPet
      summary: Get a pet
      description: Returns one pet.
      tags: [Pets]
      security: [{api_key: []}]
      parameters:
        - name: petId
          in: path
          required: true
          description: The pet's ID.
          example: 1
          schema: {type: integer, minimum: 1}
      responses:
        "200":
          description: The pet.
          content:
            application/json:
              schema: {$ref: "#/components/schemas/Pet"}
        "404":
          description: No pet has this ID.
      x-amazon-apigateway-integration:
        type: http_proxy
        httpMethod: GET
        uri: http://${stageVariables.backend}/pets/{petId}
        requestParameters:
          integration.request.path.petId: method.request.path.petId
components:
  securitySchemes:
    api_key: {type: apiKey, in: header, name: x-api-key}
  schemas:
    NewPet:
      type: object
      required: [type, price]
      properties:
        type: {type: string, description: The species., enum: [dog, cat, fish, bird]}
        price: {type: number, description: The price in US dollars., minimum: 0}
    Pet:
      type: object
      required: [id, type, price]
      properties:
        id: {type: integer, description: The pet's ID., minimum: 1}
        type: {type: string, description: The species., enum: [dog, cat, fish, bird]}
        price: {type: number, description: The price in US dollars., minimum: 0}
    Pets:
      type: array
      items: {$ref: "#/components/schemas/Pet"}
x-amazon-apigateway-request-validators:
  body: {validateRequestBody: true}
