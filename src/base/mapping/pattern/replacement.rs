//! The replacements of Java's `replaceAll`.

use super::Pattern;

/// A replacement: texts, and groups of the match.
pub(crate) struct Replacement(Vec<Piece>);

/// A piece of a replacement.
pub(crate) enum Piece {
    Text(String),
    Group(usize),
}

impl Replacement {
    /// Parses `$1`, `${name}` and `\$`. A `$` that names no group stands for itself, where Java has
    /// an error.
    pub(crate) fn parse(text: &str, pattern: &Pattern) -> Self {
        let mut pieces = Vec::new();
        let mut literal = String::new();
        let mut rest = text;
        while let Some(at) = rest.find(['$', '\\']) {
            literal.push_str(&rest[..at]);
            let (sign, behind) = rest[at..].split_at(1);
            rest = behind;
            if sign == "\\" {
                literal.extend(rest.chars().next());
                rest = rest.char_indices().nth(1).map_or("", |(at, _)| &rest[at..]);
                continue;
            }
            match group(rest, pattern) {
                Some((group, length)) => {
                    pieces.push(Piece::Text(std::mem::take(&mut literal)));
                    pieces.push(Piece::Group(group));
                    rest = &rest[length..];
                }
                None => literal.push('$'),
            }
        }
        literal.push_str(rest);
        pieces.push(Piece::Text(literal));
        Self(pieces)
    }

    /// The pieces in their order.
    pub(crate) fn pieces(&self) -> &[Piece] {
        &self.0
    }
}

/// The group that is named behind a `$`, and the length of its name. Further digits belong to
/// the number as long as there is a group with it.
fn group(text: &str, pattern: &Pattern) -> Option<(usize, usize)> {
    if let Some((name, _)) = text.strip_prefix('{').and_then(|rest| rest.split_once('}')) {
        let (_, group) = pattern.names.iter().find(|(known, _)| known == name)?;
        return Some((*group, name.len() + 2));
    }
    let mut digits = text.chars().map_while(|digit| digit.to_digit(10)).map(|digit| digit as usize);
    let mut found = (digits.next()?, 1);
    for digit in digits {
        let group = found.0 * 10 + digit;
        if group > pattern.groups {
            break;
        }
        found = (group, found.1 + 1);
    }
    Some(found)
}
