#include "policy/lint.h"

#include <algorithm>
#include <cstdint>
#include <nlohmann/json.hpp>
#include <string_view>
#include <utility>

#include "events/request_cause.h"
#include "policy/attachments.h"
#include "registry/refusals.h"

namespace hansa::policy {
namespace {

constexpr std::uint64_t max_config_bytes = oci::max_manifest_size;  // A larger one counts as having no labels.

bool is_linted(const registry::ManifestWrite& write) {
  constexpr std::string_view signature_types[] = {"application/vnd.cncf.notary.signature",
                                                  "application/vnd.dev.cosign.artifact.sig.v1+json",
                                                  "application/vnd.dev.sigstore.bundle.v0.3+json"};
  const auto is_signature = [](const oci::Tag& tag) { return is_cosign_signature_tag(tag.text()); };
  const bool only_signature_tags = !write.tags.empty() && std::ranges::all_of(write.tags, is_signature);
  return write.manifest->media_type == oci::media_type::image_manifest && !only_signature_tags &&
         std::ranges::count(signature_types, std::string_view(write.manifest->artifact_type)) == 0;
}

Result<bool> changes_nothing(catalog::Snapshot& view, const registry::ManifestWrite& write) {
  for (const oci::Tag& tag : write.tags) {
    HANSA_TRY(const auto current, view.tag(write.repository, tag));
    if (!current || current->manifest.digest != write.digest) return false;
  }
  HANSA_TRY(const auto stored, view.manifest(write.repository, write.digest));
  return stored.has_value();
}

void erase_labelled(const std::string& config, std::vector<std::string>& names) {
  const auto document = nlohmann::json::parse(config, nullptr, /*allow_exceptions=*/false);
  if (!document.contains("config") || !document["config"].contains("Labels")) return;
  const nlohmann::json& labels = document["config"]["Labels"];
  std::erase_if(names, [&labels](const std::string& name) { return labels.contains(name); });
}

}  // namespace

io::Task<Result<registry::Amendment>> Lint::before_push(registry::ManifestWrite write) {
  std::vector<std::string> missing = settings_.get()->mandatory_annotations;
  std::erase_if(missing, [&write](const std::string& name) { return write.manifest->annotations.contains(name); });
  if (missing.empty() || !is_linted(write)) co_return registry::Amendment();
  const oci::Digest& config = write.manifest->config->digest;
  HANSA_CO_CHECK(co_await catalog_.barrier());  // Another node may have received the configuration.
  {
    HANSA_CO_TRY(auto view, catalog_.snapshot());
    HANSA_CO_TRY(const bool repeated, changes_nothing(view, write));
    if (repeated) co_return registry::Amendment();
    // Reading a blob of another repository would reveal its labels.
    HANSA_CO_TRY(const bool present, view.satisfies_push(write.repository, config));
    if (!present) {
      co_return make_error(ErrorCode::missing_reference, Subject::manifest,
                           "the configuration " + config.text() + " is not in repository " + write.repository.text() +
                               "; push that first");
    }
  }
  HANSA_CO_TRY(missing, co_await without_labels(write, std::move(missing)));
  if (missing.empty()) co_return registry::Amendment();
  co_await record_failure(write);
  co_return registry::lint_refusal(write.digest, config, missing);
}

io::Task<Result<std::vector<std::string>>> Lint::without_labels(const registry::ManifestWrite& write,
                                                                std::vector<std::string> names) {
  const oci::Digest& config = write.manifest->config->digest;
  std::uint64_t size = 0;  // The descriptor's size has not been checked yet.
  {
    HANSA_CO_TRY(auto view, catalog_.snapshot());
    HANSA_CO_TRY(const auto blob, view.blob(write.repository, config));
    size = blob ? blob->size : write.manifest->config->size;
  }
  if (size > max_config_bytes) co_return names;
  HANSA_CO_TRY(const auto body, co_await loader_.load(write.repository, config, size));
  auto parse = [&body, &names] {
    erase_labelled(*body, names);
    return std::move(names);
  };
  co_return co_await registry::offload_if_large(size, std::move(parse));
}

io::Task<void> Lint::record_failure(const registry::ManifestWrite& write) {
  events::Image image{.repository = write.repository.text(),
                      .reference = write.tags.empty() ? write.digest.text() : write.tags.front().text(),
                      .digest = write.digest.text(),
                      .media_type = write.manifest->media_type};
  co_await events_.record_lint_failure(std::move(image), *write.body, events::cause_of(write.who));
}

}  // namespace hansa::policy
