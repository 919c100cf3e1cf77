#include "extensions/namespaces/space/metrics.h"

#include <algorithm>
#include <utility>

#include "catalog/query/usage.h"

namespace hansa::namespaces {

Result<void> SpaceMetrics::refresh() {
  const UploadsByNamespace uploads = report_.uploads().here();
  return catalog_.read([&](catalog::Snapshot& view) -> Result<void> {
    HANSA_TRY(const auto all, registry::read_account(view, "", uploads.of("")));
    for (const registry::SpacePart part : registry::all_space_parts) {
      registry_.gauge("hansa_space_bytes", "Stored bytes by what keeps them", {{"part", registry::key_of(part)}})
          .set(static_cast<double>(all.bytes(part)));
    }
    HANSA_TRY(const LimitUse metadata, report_.metadata(view));
    registry_.gauge("hansa_space_metadata_bytes", "Size of the metadata").set(static_cast<double>(metadata.used));
    HANSA_TRY(const SpaceLimits limits, report_.limits_of(view, all));
    Ratios ratios{};
    std::ranges::transform(limits, ratios.begin(), &LimitUse::ratio);
    publish("_registry", ratios);

    HANSA_TRY(const auto page, catalog::Usage(view).spaces_after(after_, max_measured_namespaces));
    for (const auto& [name, space] : page)
      HANSA_RETURN_IF_ERROR(measure(view, {.name = name, .stored = space, .uploads = uploads.of(name)}));
    after_ = page.size() == max_measured_namespaces ? page.back().name : "";
    if (after_.empty()) publish("_other", std::exchange(others_, {}));
    return {};
  });
}

Result<void> SpaceMetrics::measure(catalog::Snapshot& view, const registry::SpaceAccount& account) {
  HANSA_TRY(const SpaceLimits limits, report_.limits_of(view, account));
  Ratios ratios{};
  std::ranges::transform(limits, ratios.begin(), &LimitUse::ratio);
  HANSA_TRY(const meta::Revision exists, view.mod_of(keys::name_space(account.name)));
  if (exists != 0 && labelled_.size() < max_measured_namespaces) labelled_.insert(account.name);
  if (!labelled_.contains(account.name)) {
    std::ranges::transform(others_, ratios, others_.begin(), std::ranges::max);
    return {};
  }
  publish(account.name, ratios);
  for (const registry::SpacePart part : registry::all_space_parts) {
    registry_
        .gauge("hansa_namespace_bytes", "Stored bytes of a namespace by what keeps them",
               {{"hansa_namespace", account.name}, {"part", registry::key_of(part)}})
        .set(static_cast<double>(account.bytes(part)));
  }
  return {};
}

void SpaceMetrics::publish(const std::string& name, const Ratios& ratios) {
  for (std::size_t i = 0; i < ratios.size(); ++i) {
    registry_
        .gauge("hansa_namespace_limit_ratio", "Used share of a limit of a namespace",
               {{"hansa_namespace", name}, {"limit", space_limit_names[i]}})
        .set(ratios[i]);
  }
}

}  // namespace hansa::namespaces
