// A real OpenID provider on loopback, whose development pages accept any name and password.
// Arguments: the package's entry point, the port, and the redirect URI of the client "portal".
const [entry, port, redirect] = process.argv.slice(2);
const { default: Provider } = await import(entry);

const provider = new Provider(`http://127.0.0.1:${port}`, {
  clients: [{ client_id: "portal", client_secret: "a secret+/", redirect_uris: [redirect] }],
  claims: { email: ["email", "email_verified"] },
  findAccount: (_, sub) => ({
    accountId: sub,
    claims: () => ({ sub, email: `${sub}@example.com`, email_verified: true }),
  }),
});
// The development pages would otherwise load a font from the internet.
provider.use((context, next) => {
  context.set("content-security-policy", "default-src 'none'; style-src 'unsafe-inline'");
  return next();
});
provider.listen(Number(port), "127.0.0.1", () => console.log("listening"));
