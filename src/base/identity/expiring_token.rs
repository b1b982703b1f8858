//! Tokens that permit one thing until they expire, issued and verified with the same key.

use aws_lc_rs::hmac;

/// Issues a token: its expiry, in seconds since 1970, and an HMAC.
pub fn issue(key: &[u8; 32], purpose: &str, expires: i64) -> String {
    format!(
        "{expires}.{}",
        hex::encode(hmac::sign(
            &hmac::Key::new(hmac::HMAC_SHA256, key),
            &message(purpose, expires)
        ))
    )
}

/// Whether a text is a token for this purpose that has not expired.
pub fn is_valid(key: &[u8; 32], purpose: &str, text: &str, now: i64) -> bool {
    let Some((expires, tag)) = text.trim().split_once('.') else { return false };
    let (Ok(expires), Ok(tag)) = (expires.parse::<i64>(), hex::decode(tag)) else { return false };
    let key = hmac::Key::new(hmac::HMAC_SHA256, key);
    now <= expires && hmac::verify(&key, &message(purpose, expires), &tag).is_ok()
}

fn message(purpose: &str, expires: i64) -> Vec<u8> {
    format!("{expires}\n{purpose}").into_bytes()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_token_is_valid_for_its_purpose_until_it_expires() {
        let key = [7; 32];
        let token = issue(&key, "explain/abc/prod", 100);
        let (expires, tag) = token.split_once('.').expect("two parts");
        for (key, purpose, text, now, expected) in [
            (key, "explain/abc/prod", &*token, 100, true),
            (key, "explain/abc/prod", &token, 101, false),
            (key, "explain/abc/dev", &token, 50, false),
            ([8; 32], "explain/abc/prod", &token, 50, false),
            (key, "explain/abc/prod", &format!("200.{tag}"), 150, false),
            (key, "explain/abc/prod", &format!("{expires}."), 50, false),
            (key, "explain/abc/prod", expires, 50, false),
            (key, "explain/abc/prod", "", 50, false),
        ] {
            assert_eq!(is_valid(&key, purpose, text, now), expected, "{purpose} {text} {now}");
        }
    }
}
