//! The head of a browser's request.

/// The query.
pub(crate) const QUERY: &str = "?category=shoes&sort=price&page=2&lang=en";
/// The `User-Agent` field.
pub(super) const AGENT: &str =
    "User-Agent: Mozilla/5.0 (X11; Linux x86_64; rv:140.0) Gecko/20100101 Firefox/140.0";
/// The fields without credentials.
pub(crate) const SHORT_FIELDS: [&str; 11] = [
    AGENT,
    "Accept: application/json, text/plain, */*",
    "Accept-Language: en-US,en;q=0.5",
    "Accept-Encoding: gzip, deflate, br, zstd",
    "Referer: https://shop.example.com/catalog/shoes?page=1",
    "Origin: https://shop.example.com",
    "Sec-Fetch-Dest: empty",
    "Sec-Fetch-Mode: cors",
    "Sec-Fetch-Site: same-site",
    "Priority: u=0",
    "Cache-Control: no-cache",
];

/// The 13 fields besides `Host`. With the request line, they have about 2 KB.
pub(super) fn headers() -> Vec<String> {
    let cookies: Vec<_> = (0..8).map(|at| format!("cookie{at}={}", "c".repeat(70))).collect();
    let long = [
        format!("Authorization: Bearer {}", "t".repeat(800)),
        format!("Cookie: {}", cookies.join("; ")),
    ];
    SHORT_FIELDS.map(str::to_owned).into_iter().chain(long).collect()
}
