#include "extensions/trust/setup/config.h"

namespace hansa::config {

namespace rows {
// clang-format off: one row per key
constexpr Key trust_keys[] = {
    {"extensions.trust", object, built, "", "Verification of signatures against stored keys and certificates"},
    {"extensions.trust.enable", boolean, built, "true", "Verify the signatures of the tools that are selected below"},
    {"extensions.trust.cosign", boolean, built, "false", "Verify cosign signatures"},
    {"extensions.trust.cosignPath", text, built, "cosign",
     "The cosign program, for keyless signatures; a name without a slash is looked up in PATH"},
    {"extensions.trust.notation", boolean, built, "false", "Verify notation signatures"},
};
// clang-format on
}  // namespace rows

namespace {

void read_trust_feature(const Section& file, Config& out) {
  if (!file.enabled("extensions.trust")) return;
  const trust::Settings settings{.cosign = file.flag("extensions.trust.cosign"),
                                 .notation = file.flag("extensions.trust.notation"),
                                 .cosign_path = file.object("extensions.trust").text_or_default("cosignPath")};
  if (!settings.enabled()) file.warn("extensions.trust", R"(verifies nothing; add "cosign": true or "notation": true)");
  out.extensions.set(settings);
}

}  // namespace

constinit const Feature trust_feature{rows::trust_keys, read_trust_feature};

}  // namespace hansa::config
