//! Templates spell out the addresses of their APIs at AWS. Outputs show those at this cluster.

use crate::Stacks;
use crate::stack::Output;
use turnpike_catalog::keys;
use turnpike_model::id::ApiId;
use turnpike_model::local_hosts::replace_urls;

impl Stacks {
    /// Rewrites the URLs of the cluster's APIs in outputs, if it is known where callers reach them.
    pub(crate) fn localize(&self, outputs: &mut [Output]) {
        for output in outputs {
            output.output_value = replace_urls(&output.output_value, |scheme, api, region| {
                self.local_url(scheme, api).filter(|_| self.control.serves_region(region))
            });
        }
    }

    fn local_url(&self, scheme: &str, api: &str) -> Option<String> {
        let settings = &self.control.settings;
        let local = settings.edge_port.filter(|_| self.admin.ip().is_loopback());
        let public = settings
            .public_url
            .clone()
            .or_else(|| format!("http://localhost:{}", local?).parse().ok())?;
        let address = settings.local_endpoint(api).unwrap_or_else(|| public.endpoint(api));
        let id = ApiId::new(api);
        let address = if scheme == "wss" { address.of_websocket() } else { address };
        let is_here = self
            .store
            .catalog
            .read(|all| all.exists(&keys::rest_api(&id)) || all.exists(&keys::api(&id)));
        is_here.then(|| address.to_string())
    }
}
