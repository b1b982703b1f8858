//! Keys of Lambda layers, published and supplied.

use super::{Key, Prefix, keys, part};
use turnpike_model::layer::{Content, Layer, LayerVersion};

keys! {
    /// All layers, by name.
    layers() -> Prefix<Layer> = "layers/";
    /// A layer.
    layer(name: &str) -> Key<Layer> = "layers/{name}";
    /// The versions of a layer, in the order of their numbers.
    layer_versions(name: &str) -> Prefix<LayerVersion> = "layers/{name}/versions/";
    /// All supplied layers.
    supplied_layers() -> Prefix<Content> = "suppliedlayers/";
    /// A supplied layer, by its ARN with wildcards.
    supplied_layer(pattern: &str) -> Key<Content> = "suppliedlayers/{pattern}";
}

/// A version of a layer.
pub fn layer_version(name: &str, number: u64) -> Key<LayerVersion> {
    Key::new(format!("layers/{}/versions/{number:010}", part(name)))
}
