#include "host/config/key_rows.h"

namespace hansa::config::rows {

// clang-format off: one row per key
const std::array<Key, 41> extension_rows =
  {{
    {"extensions", object, built, "", "Features beyond the OCI distribution specification"},
    {"extensions.metrics", feature, built, "", "Prometheus metrics; not served if this section is absent"},
    {"extensions.metrics.enable", boolean, built, "true", "Serve the metrics"},
    {"extensions.metrics.prometheus", object, built, "", "Settings of the Prometheus endpoint"},
    {"extensions.metrics.prometheus.path", text, built, "/metrics", "URL path of the metrics"},
    {"extensions.scrub", feature, built, "",
     "Periodic verification of all stored blobs; weekly if this section is absent"},
    {"extensions.scrub.enable", boolean, built, "true", "Run the periodic scrub"},
    {"extensions.scrub.interval", duration, built, "24h", "Interval between scrubs; at least 2h"},
    {"extensions.search", feature, built, "", "The GraphQL API for search; not served if this section is absent"},
    {"extensions.search.enable", boolean, built, "true", "Keep the search index and serve the API"},
    {"extensions.ui", feature, built, "", "The web interface, with stars and bookmarks; needs search"},
    {"extensions.ui.enable", boolean, built, "true", "Serve the web interface"},
    {"extensions.lint", object, reloaded, "", "Require annotations on pushed images"},
    {"extensions.lint.enable", boolean, built, "true", "Refuse images that lack the annotations"},
    {"extensions.lint.mandatoryAnnotations", texts, built, "",
     "Names that each image must have as annotations or as labels"},
    {"extensions.trust", object, built, "", "Verification of signatures against stored keys and certificates"},
    {"extensions.trust.enable", boolean, built, "true", "Verify the signatures of the tools that are selected below"},
    {"extensions.trust.cosign", boolean, built, "false", "Verify cosign signatures"},
    {"extensions.trust.notation", boolean, built, "false", "Verify notation signatures"},
    {"extensions.events", object, reloaded, "", "Send CloudEvents about changes"},
    {"extensions.events.enable", boolean, built, "false", "Record and deliver events"},
    {"extensions.events.source", text, built, "zotregistry.dev", "The source attribute of each event"},
    {"extensions.events.typePrefix", text, built, "zotregistry", "First part of each event type"},
    {"extensions.events.sinks", objects, built, "", "Receivers of the events; at most 16"},
    {"extensions.events.sinks.type", text, built, "", "http or nats"},
    {"extensions.events.sinks.address", text, built, "", "URL; nats accepts several, separated by commas"},
    {"extensions.events.sinks.channel", text, built, "", "NATS subject; for http, the optional attribute channel"},
    {"extensions.events.sinks.timeout", duration, built, "30s", "Time limit for one attempt"},
    {"extensions.events.sinks.proxy", text, built, "", "URL of a proxy, instead of HTTP_PROXY; http only"},
    {"extensions.events.sinks.headers", free, built, "", "Further request headers by name; http only"},
    {"extensions.events.sinks.credentials", object, built, "", "Login at the receiver"},
    {"extensions.events.sinks.credentials.username", text, built, "", "User name; takes precedence over token"},
    {"extensions.events.sinks.credentials.password", text, built, "", "Password"},
    {"extensions.events.sinks.credentials.file", text, built, "", "NATS credentials file, instead of the other logins"},
    {"extensions.events.sinks.credentials.token", text, built, "", "Bearer token, or NATS token"},
    {"extensions.events.sinks.tlsConfig", object, built, "", "TLS settings; all files are PEM"},
    {"extensions.events.sinks.tlsConfig.caCertFile", text, built, "", "Trusted certificate authorities"},
    {"extensions.events.sinks.tlsConfig.certFile", text, built, "", "Client certificate"},
    {"extensions.events.sinks.tlsConfig.keyFile", text, built, "", "Key of the client certificate"},
    {"extensions.mgmt", free, ignored, "", "zot has merged this extension into search"},
    {"extensions.apikey", free, ignored, "", "zot has replaced it with http.auth.apikey"},
}};
// clang-format on

}  // namespace hansa::config::rows
