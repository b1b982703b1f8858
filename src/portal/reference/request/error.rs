//! The reasons why values cannot become a request.

/// A value cannot be serialized. The message is meant for the person who typed the value.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Error {
    /// The value of this path parameter would leave the operation's path.
    #[error(
        "The path parameter {0} is invalid. Enter a value without empty, \".\" or \"..\" segments."
    )]
    Path(String),
    /// The document declares this invalid header name.
    #[error("The API declares the invalid header name {0}. Leave this parameter empty.")]
    HeaderName(String),
    /// The value of this header is invalid.
    #[error("The value of the header {0} is invalid. Use only printable ASCII characters.")]
    HeaderValue(String),
    /// The value of this parameter is not an array.
    #[error("The parameter {0} is not a valid list. Enter comma-separated values or a JSON array.")]
    Array(String),
    /// The value of this parameter is not an object.
    #[error(
        "The parameter {0} is not a valid object. Enter a JSON object, such as {{\"name\": \"value\"}}."
    )]
    Object(String),
    /// The operation does not declare this media type.
    #[error("The operation does not accept the media type {0}. Choose one of the listed types.")]
    MediaType(String),
    /// The fields of a form body are not an object.
    #[error("The form fields are invalid. Enter a JSON object, such as {{\"name\": \"value\"}}.")]
    Fields,
}
