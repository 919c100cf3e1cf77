#include "host/api/distribution/distribution.h"

#include "base/oci/manifest.h"
#include "host/api/api.h"
#include "host/api/distribution/handlers.h"

namespace hansa::api::distribution {

ResponseTask ping(Call& call) {
  http::Response response = json_response("");
  // Some clients read the challenge from a successful ping and authenticate from then on, which they need if only reads
  // are anonymous. The web interface gets no challenge, because the browser would ask for a password.
  const auto& authenticator = call.services.authenticator;
  if (authenticator.enabled() && call.request.headers.get("X-ZOT-API-CLIENT") != "zot-ui") {
    response.headers.add("WWW-Authenticate", authenticator.challenge(call.credentials, auth::Refusal::permission));
  }
  co_return response;
}

std::vector<Route> routes() {
  using enum http::Method;
  using catalog::modes::serving;
  using catalog::modes::writable;
  // A switch of sites may be cancelled, so it interrupts no upload.
  constexpr catalog::Modes uploading = writable.with(catalog::SiteRole::switching);
  // A tag moves, a pull rule may refuse a manifest at any time, and the answer to a HEAD lets a pusher skip an upload.
  constexpr Caching never = Caching::never;
  const std::string manifest = "/v2/{name}/manifests/{reference}";
  const std::string blob = "/v2/{name}/blobs/{digest}";
  const std::string uploads = "/v2/{name}/blobs/uploads/";
  const std::string upload = "/v2/{name}/blobs/uploads/{session}";
  std::vector<Route> all = {
      {get, "/v2/", Need::identity, catalog::modes::all, never, ping},
      {get, "/v2/_catalog", Need::identity, serving, never, list_repositories},
      {get, "/v2/{name}/tags/list", Need::read, serving, never, list_tags},
      // This route returns an empty list even if the repository does not exist.
      {get, "/v2/{name}/referrers/{digest}", Need::read, serving, never, list_referrers, small_body, Subject::request,
       true, false},
      {get, manifest, Need::read, serving, never, get_manifest},
      {head, manifest, Need::read, serving, never, head_manifest},
      {put, manifest, Need::push, writable, never, put_manifest, oci::max_manifest_size, Subject::manifest},
      {del, manifest, Need::remove, writable, never, delete_manifest},
      {get, blob, Need::read_or_ticket, serving, Caching::if_public, get_blob},
      {head, blob, Need::read, serving, never, head_blob},
      {del, blob, Need::remove, writable, never, delete_blob},
      {post, uploads, Need::push, uploading, never, begin_upload, std::nullopt},
      {get, upload, Need::push, uploading, never, upload_status},
      {patch, upload, Need::push, uploading, never, append_upload, std::nullopt},
      {put, upload, Need::push, uploading, never, finish_upload, std::nullopt},
      {del, upload, Need::push, serving, never, cancel_upload},
  };
  for (Route& route : all) route.mirrored = true;
  return all;
}

}  // namespace hansa::api::distribution
