// An Express application as a function.
const express = require("express");
const serverless = require("serverless-http");

const app = express().use(express.json());
app.put("/pets/:id", (request, response) => {
  const pet = { ...request.params, ...request.query, ...request.body };
  response.status(201).cookie("a", "1").cookie("b", "2").json(pet);
});

exports.handler = serverless(app);
