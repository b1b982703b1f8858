//! Java's string hash and the order of a `HashMap`, which both show in AWS's output.

/// Number of places of a map that was made without a size.
const DEFAULT_PLACES: usize = 16;
/// Number of places of a map that was made for two or three members.
const FEWEST_PLACES: usize = 4;

/// Sorts items as a `HashMap` or `HashSet` lists their names, if it was filled in the given order.
pub fn in_map_order<T>(mut items: Vec<T>, name: impl Fn(&T) -> &str) -> Vec<T> {
    sort_from(DEFAULT_PLACES, &mut items, name);
    items
}

/// Sorts names and values in place, in the order of [`in_map_order`].
pub fn sort<V, N: AsRef<str>>(members: &mut [(N, V)]) {
    sort_from(DEFAULT_PLACES, members, |(name, _)| name.as_ref());
}

/// Like [`sort`], for a map that was made for as many members as it has.
pub fn sort_sized<V, N: AsRef<str>>(members: &mut [(N, V)]) {
    sort_from(FEWEST_PLACES, members, |(name, _)| name.as_ref());
}

fn sort_from<T>(mut places: usize, items: &mut [T], name: impl Fn(&T) -> &str) {
    // A map grows when it is three quarters full. Items in one place keep their order of insertion.
    while items.len() > places / 4 * 3 {
        places *= 2;
    }
    items.sort_by_cached_key(|item| {
        let hash = hash_code(name(item)).cast_unsigned();
        (hash ^ (hash >> 16)) as usize & (places - 1)
    });
}

/// Java's `hashCode` of a string.
pub fn hash_code(text: &str) -> i32 {
    text.encode_utf16().fold(0_i32, |hash, unit| hash.wrapping_mul(31).wrapping_add(unit.into()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn members_have_the_order_that_aws_was_seen_to_print() {
        for (set, printed) in [
            (
                "x-amzn-lambda-integration-tag x-amzn-apigateway-api-id Accept User-Agent \
                 Authorization X-Amz-Date X-Amz-Security-Token",
                "x-amzn-lambda-integration-tag Authorization X-Amz-Date x-amzn-apigateway-api-id \
                 Accept User-Agent X-Amz-Security-Token",
            ),
            // More than twelve need twice as many places.
            (
                "x-amzn-lambda-integration-tag x-amzn-apigateway-api-id Accept User-Agent \
                 X-Amzn-Trace-Id X-Amz-Source-Arn Content-Type Content-Length Host Authorization \
                 X-Amz-Date X-Amz-Security-Token X-Amz-Content-Sha256",
                "X-Amz-Date x-amzn-apigateway-api-id Accept User-Agent Host X-Amz-Content-Sha256 \
                 X-Amzn-Trace-Id x-amzn-lambda-integration-tag Authorization X-Amz-Source-Arn \
                 X-Amz-Security-Token Content-Length Content-Type",
            ),
            (
                "header1 header2 header3 Accept x-amzn-apigateway-api-id",
                "header3 header2 header1 x-amzn-apigateway-api-id Accept",
            ),
        ] {
            let mut members: Vec<_> = set.split(' ').map(|name| (name, ())).collect();
            sort(&mut members);
            let names: Vec<_> = members.into_iter().map(|(name, ())| name).collect();
            assert_eq!(names.join(" "), printed);
        }
    }

    /// Parameters of operations in exports that AWS's developer guide shows.
    #[test]
    fn maps_of_a_known_size_have_fewer_places() {
        for (set, exported) in [
            (
                "header.Content-Type path.folder path.item",
                "header.Content-Type path.item path.folder",
            ),
            ("path.folder path.item", "path.item path.folder"),
            ("querystring.page querystring.type", "querystring.type querystring.page"),
            ("header.Shard-Iterator path.stream-name", "path.stream-name header.Shard-Iterator"),
            (
                "querystring.operator querystring.operand1 querystring.operand2",
                "querystring.operand2 querystring.operator querystring.operand1",
            ),
        ] {
            let named = |name| (format!("method.request.{name}"), name);
            let mut members: Vec<_> = set.split(' ').map(named).collect();
            sort_sized(&mut members);
            let names: Vec<_> = members.into_iter().map(|(_, name)| name).collect();
            assert_eq!(names.join(" "), exported);
        }
    }
}
