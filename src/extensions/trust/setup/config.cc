#include "extensions/trust/setup/config.h"

namespace hansa::config {
namespace {

void read_trust_feature(const Keys& file, Config& config) {
  const Keys in = file.at("extensions")
                      .section("trust", "Verification of signatures against stored keys and certificates")
                      .enabled("true", "Verify the signatures of the tools that are selected below");
  trust::Settings out;
  in.bind(out.cosign, "cosign", "false", "Verify cosign signatures");
  in.bind(out.cosign_path, "cosignPath", "cosign",
          "The cosign program, for keyless signatures; a name without a slash is looked up in PATH", text_or_default);
  in.bind(out.notation, "notation", "false", "Verify notation signatures");
  if (!out.enabled()) in.warn(R"(verifies nothing; add "cosign": true or "notation": true)");
  config.extensions.set(out);
}

}  // namespace

constinit const Feature trust_feature{read_trust_feature};

}  // namespace hansa::config
