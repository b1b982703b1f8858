// An Express application that trusts a gateway to guard some handlers, which set `X-Secret`.
const [host, port, tools] = process.argv.slice(2);
const app = require(`${tools}/node/node_modules/express`)();
const guarded = ["/admin/users", "/reports/export", "/vault/:item", "/getSecret"];
app.get(guarded, (_, response) => response.set("X-Secret", "yes").send("secret"));
app.use((_, response) => response.send("open"));
app.listen(port, host);
