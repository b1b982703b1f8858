//! Descriptions of imported documents.
