//! Templates spell out the addresses of their APIs at AWS. Outputs show those at this cluster.

use crate::Stacks;
use crate::stack::Output;
use turnpike_catalog::keys;
use turnpike_model::id::ApiId;

impl Stacks {
    /// Rewrites the outputs that are URLs of the cluster's APIs, if it is known where callers reach them.
    pub(crate) fn localize(&self, outputs: &mut [Output]) {
        for output in outputs {
            if let Some(url) = self.local_url(&output.output_value) {
                output.output_value = url;
            }
        }
    }

    fn local_url(&self, url: &str) -> Option<String> {
        let settings = &self.control.settings;
        let (scheme, rest) = url.split_once("://")?;
        let (api, rest) = rest.split_once(".execute-api.")?;
        let (_, path) =
            rest.split_once(".amazonaws.com").filter(|it| self.control.serves_region(it.0))?;
        let local = settings.edge_port.filter(|_| self.admin.ip().is_loopback());
        let public = settings
            .public_url
            .clone()
            .or_else(|| format!("http://localhost:{}", local?).parse().ok())?;
        let (address, id) = (public.endpoint(api), ApiId::new(api));
        let address = if scheme == "wss" { address.of_websocket() } else { address };
        let is_here = self
            .store
            .catalog
            .read(|all| all.exists(&keys::rest_api(&id)) || all.exists(&keys::api(&id)));
        is_here.then(|| format!("{address}{}", path.trim_start_matches(".cn")))
    }
}
