//! Cases for the serialization of requests.
