//! Reads the expressions of metric math.

/// Maximum length of an expression, in bytes: AWS's limit.
const MAX_LENGTH: usize = 2048;
/// Maximum nesting of an expression.
const MAX_DEPTH: usize = 64;

/// What an operator does with two numbers.
pub(crate) type Operator = fn(f64, f64) -> f64;

/// Operators with how tightly they bind; one that begins like another comes first.
const OPERATORS: [(&str, u8, Operator); 15] = [
    ("OR", 1, |a, b| (a != 0.0 || b != 0.0).into()),
    ("||", 1, |a, b| (a != 0.0 || b != 0.0).into()),
    ("AND", 2, |a, b| (a != 0.0 && b != 0.0).into()),
    ("&&", 2, |a, b| (a != 0.0 && b != 0.0).into()),
    ("==", 3, |a, b| (a == b).into()),
    ("!=", 3, |a, b| (a != b).into()),
    ("<=", 3, |a, b| (a <= b).into()),
    (">=", 3, |a, b| (a >= b).into()),
    ("<", 3, |a, b| (a < b).into()),
    (">", 3, |a, b| (a > b).into()),
    ("+", 4, |a, b| a + b),
    ("-", 4, |a, b| a - b),
    ("*", 5, |a, b| a * b),
    ("/", 5, |a, b| a / b),
    ("^", POWER, f64::powf),
];
/// How tightly `^` binds, which alone groups from the right.
const POWER: u8 = 6;

/// An expression.
#[derive(Debug)]
pub(crate) enum Expression {
    Number(f64),
    /// A quoted text, or a word in capitals such as `REPEAT`.
    Text(String),
    /// The ID of another query.
    Id(String),
    Array(Vec<Self>),
    Call(String, Vec<Self>),
    /// Operands with the operators between them, applied from the left.
    Chain(Vec<Self>, Vec<Operator>),
}

impl Expression {
    /// The error is a message for the caller.
    pub(crate) fn parse(text: &str) -> Result<Self, String> {
        if text.len() > MAX_LENGTH {
            return Err(format!("The expression is longer than {MAX_LENGTH} characters"));
        }
        let mut input = Input(text);
        let parsed = input.chain(0, 0).filter(|_| input.0.trim().is_empty());
        parsed.ok_or_else(|| {
            format!(
                "Invalid syntax or too much nesting at character {}",
                text.len() - input.0.len() + 1
            )
        })
    }

    /// Itself and all expressions in it.
    pub(crate) fn parts(&self) -> Vec<&Self> {
        let mut all = vec![self];
        if let Self::Array(inner) | Self::Call(_, inner) | Self::Chain(inner, _) = self {
            all.extend(inner.iter().flat_map(Self::parts));
        }
        all
    }
}

/// The rest of a text that is being read.
pub(crate) struct Input<'t>(pub(crate) &'t str);

impl<'t> Input<'t> {
    /// Takes a token if it comes next.
    pub(crate) fn take(&mut self, token: &str) -> bool {
        self.0.trim_start().strip_prefix(token).map(|rest| self.0 = rest).is_some()
    }

    /// Takes the text up to a character, and that character.
    pub(crate) fn until(&mut self, end: &str) -> Option<&'t str> {
        let (text, rest) = self.0.split_once(end)?;
        self.0 = rest;
        Some(text)
    }

    /// Takes a name or a number.
    pub(crate) fn word(&mut self) -> &'t str {
        let text = self.0.trim_start();
        self.0 = text
            .trim_start_matches(|next: char| next.is_ascii_alphanumeric() || "_.".contains(next));
        &text[..text.len() - self.0.len()]
    }

    fn chain(&mut self, loosest: u8, depth: usize) -> Option<Expression> {
        if depth > MAX_DEPTH {
            return None;
        }
        let (mut operands, mut operators) = (vec![self.operand(depth + 1)?], Vec::new());
        while let Some((_, binding, operator)) =
            OPERATORS.iter().find(|(token, binding, _)| *binding >= loosest && self.take(token))
        {
            operands.push(self.chain((binding + 1).min(POWER), depth + 1)?);
            operators.push(*operator);
        }
        if operators.is_empty() {
            operands.pop()
        } else {
            Some(Expression::Chain(operands, operators))
        }
    }

    fn operand(&mut self, depth: usize) -> Option<Expression> {
        match ["-", "(", "[", "'", "\""].into_iter().find(|token| self.take(token)) {
            Some("-") => Some(Expression::Chain(
                vec![Expression::Number(0.0), self.chain(POWER, depth)?],
                vec![|a, b| a - b],
            )),
            Some("(") => self.chain(0, depth).filter(|_| self.take(")")),
            Some("[") => self.list("]", depth).map(Expression::Array),
            Some(quote) => Some(Expression::Text(self.until(quote)?.to_owned())),
            None => {
                let word = self.word().to_owned();
                Some(match word.chars().next()? {
                    'a'..='z' => Expression::Id(word),
                    'A'..='Z' if self.take("(") => Expression::Call(word, self.list(")", depth)?),
                    'A'..='Z' => Expression::Text(word),
                    _ => Expression::Number(word.parse().ok()?),
                })
            }
        }
    }

    fn list(&mut self, end: &str, depth: usize) -> Option<Vec<Expression>> {
        let mut all = Vec::new();
        while !self.take(end) {
            (all.is_empty() || self.take(",")).then_some(())?;
            all.push(self.chain(0, depth)?);
        }
        Some(all)
    }
}
