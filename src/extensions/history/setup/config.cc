#include "extensions/history/setup/config.h"

namespace hansa::config {

namespace rows {
// clang-format off: one row per key
constexpr Key history_keys[] = {
    {"extensions.history", object, built, "", "The history of tags and the activity log (not in zot)"},
    {"extensions.history.keepContentFor", duration, built, "0s", "How long old images stay, outside namespaces"},
    {"extensions.history.keepContentAtLeast", duration, built, "72h", "Minimum that only administrators undercut"},
    {"extensions.history.keepEntriesFor", duration, built, "2160h", "Age at which an entry is dropped"},
    {"extensions.history.maxChanges", integer, built, "100000", "Recorded changes that keep no content"},
    {"extensions.history.maxKeptChanges", integer, built, "100000", "Changes that keep content, per namespace"},
};
// clang-format on
}  // namespace rows

namespace {

void read_history_feature(const Section& file, Config& out) {
  const Section in = file.object("extensions.history");
  out.extensions.set(history::Settings{.keep_content_for = in.interval("keepContentFor"),
                                       .keep_entries_for = in.interval("keepEntriesFor"),
                                       .max_changes = static_cast<std::uint64_t>(in.count("maxChanges", 0)),
                                       .max_kept_changes = static_cast<std::uint64_t>(in.count("maxKeptChanges", 1)),
                                       .minimum_time = in.interval("keepContentAtLeast")});
}

}  // namespace

constinit const Feature history_feature{rows::history_keys, read_history_feature};

}  // namespace hansa::config
