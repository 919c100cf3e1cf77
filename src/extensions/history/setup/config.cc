#include "extensions/history/setup/config.h"

namespace hansa::config {
namespace {

void read_history_feature(const Keys& file, Config& config) {
  const Keys in = file.at("extensions").section("history", "The history of tags and the activity log (not in zot)");
  history::Settings out;
  in.bind(out.keep_content_for, "keepContentFor", "0s", "How long old images stay, outside namespaces");
  in.bind(out.minimum_time, "keepContentAtLeast", "72h", "Minimum that only administrators undercut");
  in.bind(out.keep_entries_for, "keepEntriesFor", "2160h", "Age at which an entry is dropped");
  in.bind(out.max_changes, "maxChanges", "100000", "Recorded changes that keep no content", {.min = 0});
  in.bind(out.max_kept_changes, "maxKeptChanges", "100000", "Changes that keep content, per namespace", {.min = 1});
  config.extensions.set(out);
}

}  // namespace

constinit const Feature history_feature{read_history_feature};

}  // namespace hansa::config
