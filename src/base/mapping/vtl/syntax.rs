//! The syntax tree of a template.

use std::sync::Arc;

use crate::jsonpath::Path;

/// A position in the template's text, in bytes.
pub(super) type At = usize;
/// Index of a variable in a rendering.
pub(super) type Slot = usize;
/// A sequence of text and directives.
pub(super) type Block = Vec<Node>;

/// A node of the syntax tree.
#[derive(Debug)]
pub(super) enum Node {
    /// Plain text.
    Text(String),
    /// A reference in text.
    Reference(Shown),
    /// `#set`
    Set { target: Reference, value: Expression },
    /// `#if`, `#elseif`, `#else`
    If { branches: Vec<(Expression, Block)>, otherwise: Block },
    /// `#foreach`
    Foreach { at: At, variable: Slot, list: Expression, body: Block },
    /// `#break`
    Break,
    /// `#stop`
    Stop,
    /// `#define`
    Define { slot: Slot, body: Arc<Block> },
    /// A call of a macro.
    Call { at: At, name: String, arguments: Vec<Expression> },
}

/// A reference in text, with the backslashes in front of it.
#[derive(Debug)]
pub(super) struct Shown {
    /// The reference.
    pub(super) reference: Reference,
    /// Number of backslashes in front of it.
    pub(super) escapes: usize,
    /// The source text of the reference, which is rendered if it is escaped.
    pub(super) literal: String,
}

/// A variable, followed by steps to the value that is meant.
#[derive(Debug)]
pub(super) struct Reference {
    /// Its position.
    pub(super) at: At,
    /// The variable.
    pub(super) slot: Slot,
    /// The steps behind the variable.
    pub(super) steps: Vec<Step>,
}

/// One step from a value to another.
#[derive(Debug)]
pub(super) enum Step {
    /// `.name`
    Property(Arc<str>),
    /// `.name(…)`
    Call(Call),
    /// `[…]`
    Index(Expression),
}

/// A call of a method.
#[derive(Debug)]
pub(super) struct Call {
    /// The method.
    pub(super) name: Arc<str>,
    /// The arguments.
    pub(super) arguments: Vec<Expression>,
    /// The only argument as a parsed JSONPath, if it is a literal string and a valid path.
    pub(super) path: Option<Path>,
}

/// An expression.
#[derive(Debug)]
pub(super) enum Expression {
    /// A string, number or boolean.
    Literal(super::Constant),
    /// A string with references in it.
    Interpolated(Block),
    /// A reference.
    Reference(Reference),
    /// `[a, b]`
    List(Vec<Expression>),
    /// `[a..b]`
    Range(At, Box<(Expression, Expression)>),
    /// `{"k": v}`
    Map(Vec<(Expression, Expression)>),
    /// `!a`
    Not(Box<Expression>),
    /// A value, combined with each of the others in turn; all operators have the same precedence. A
    /// long chain is not nested.
    Chain(Box<Expression>, Vec<(Binary, Expression)>),
}

/// A binary operator.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Binary {
    Or,
    And,
    Equal,
    NotEqual,
    Less,
    Greater,
    LessOrEqual,
    GreaterOrEqual,
    Add,
    Subtract,
    Multiply,
    Divide,
    Remainder,
}

/// A macro of the template.
#[derive(Debug)]
pub(super) struct Macro {
    /// Its parameters.
    pub(super) parameters: Vec<Slot>,
    /// The body.
    pub(super) body: Block,
}
