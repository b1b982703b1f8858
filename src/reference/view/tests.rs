//! Cases for rendered pages.
