#include "catalog/plan/pull_editor.h"

#include <algorithm>
#include <tuple>
#include <vector>

#include "catalog/plan/format_plan.h"
#include "catalog/records/mirror_records.h"

namespace hansa::catalog {
namespace {

std::size_t bytes_of_pulls(const PullCounts& counts) {
  std::size_t bytes = 0;
  for (const auto& [reference, count] : counts) bytes += reference.size() + pull_entry_overhead;
  return bytes;
}

// Evicts entries of deleted tags and manifests first, then the least recently pulled.
Result<void> trim_statistics(Snapshot& view, const oci::RepositoryName& name, StatsRecord& stats) {
  if (stats.entries.size() <= max_stats_entries) return {};
  std::vector<std::tuple<bool, std::int64_t, std::int64_t, std::string>> by_age;
  for (const auto& [reference, count] : stats.entries) {
    HANSA_TRY(const bool exists, reference_exists(view, name, reference));
    by_age.emplace_back(exists || reference == any_reference, count.measured_ms, count.last_ms, reference);
  }
  std::ranges::sort(by_age);
  by_age.resize(stats.entries.size() - max_stats_entries);
  for (const auto& [exists, measured, last, reference] : by_age) {
    if (exists) stats.forgotten_ms = std::max(stats.forgotten_ms, measured);
    stats.entries.erase(reference);
  }
  return {};
}

// Returns true if the tag or manifest exists, can be restored, or is arriving from an upstream.
Result<bool> needs_last_pull(Snapshot& view, const oci::RepositoryName& name, const std::string& id) {
  if (id.starts_with(':')) {
    const auto tag = oci::Tag::parse(id.substr(1));
    if (!tag) return false;
    for (const auto key_of : {keys::tag, keys::expired, keys::pending_tag}) {
      HANSA_TRY(const Revision mod, view.mod_of(key_of(name, *tag)));
      if (mod != 0) return true;
    }
    return false;
  }
  const std::string rest = name.text() + "@" + (id == any_reference ? std::string() : id);
  for (const char* kind : {"manifest/", "grave/", "incomplete/"}) {  // Stored names.
    HANSA_TRY(const auto rows, view.range(kind + rest, "", 1));
    if (!rows.empty()) return true;
  }
  return false;
}

}  // namespace

Result<bool> reference_exists(Snapshot& view, const oci::RepositoryName& name, const std::string& reference) {
  if (reference.starts_with(':')) {
    const auto tag = oci::Tag::parse(reference.substr(1));
    if (!tag) return false;
    HANSA_TRY(const auto visible, view.tag(name, *tag));
    return visible.has_value();
  }
  const auto digest = oci::Digest::parse(reference);
  if (!digest) return false;
  HANSA_TRY(const auto manifest, view.manifest(name, *digest));
  return manifest.has_value();
}

Result<PullEditor> PullEditor::open(const Planning& planning, const oci::RepositoryName& name) {
  PullEditor editor(planning, name);
  HANSA_TRY(auto stored, planning.view.stats(name));
  if (stored) editor.stats_ = *std::move(stored);
  HANSA_TRY(const std::uint32_t format, format_of(planning.view));
  editor.has_pages_ = format >= pull_pages_format;
  if (editor.has_pages_) {
    for (const auto& [reference, count] : std::exchange(editor.stats_.record.entries, {})) {
      HANSA_RETURN_IF_ERROR(editor.add_to_page(pull_id(reference), count));
    }
  }
  editor.bytes_ += bytes_of_pulls(editor.stats_.record.entries);
  return editor;
}

Result<PullEditor::Page*> PullEditor::load(const meta::KeyValue& stored) {
  const auto [page, is_new] = pages_.try_emplace(stored.key);
  if (is_new) {
    HANSA_TRY(page->second.record, decode<PullPageRecord>(stored.value));
  }
  return &page->second;
}

Result<PullEditor::Page*> PullEditor::page_of(const std::string& id) {
  const std::string prefix = pull_pages_of(name_);
  HANSA_TRY(const auto rows, planning_.view.range(prefix, prefix + id, 1));
  if (rows.empty()) return &pages_[prefix + std::string(last_pull_bound)];
  return load(rows.front());
}

void PullEditor::mark_changed(Page& page) {
  if (std::exchange(page.changed, true)) return;
  ++writes_;
  bytes_ += bytes_of_pulls(page.record.entries) + pull_record_overhead;
}

Result<void> PullEditor::add_to_page(const std::string& id, const PullCount& count) {
  HANSA_TRY(Page* const page, page_of(id));
  PullCounts& entries = page->record.entries;
  if (!entries.contains(id)) {
    HANSA_TRY(const bool needed, needs_last_pull(planning_.view, name_, id));
    if (!needed) return {};  // It was collected since the pull, and no later sweep may come.
    bytes_ += id.size() + pull_entry_overhead;
    if (!entries.empty() && entries.size() % max_pull_page_entries == 0) ++writes_;
  }
  mark_changed(*page);
  merge_pulls(entries[id], count);
  return {};
}

Result<PullCount> PullEditor::count_of(const std::string& reference) {
  const auto find = [](const PullCounts& entries, const std::string& key) {
    const auto found = entries.find(key);
    return found == entries.end() ? PullCount() : found->second;
  };
  if (!has_pages_) return find(stats_.record.entries, reference);
  HANSA_TRY(const Page* const page, page_of(pull_id(reference)));
  return find(page->record.entries, pull_id(reference));
}

Result<void> PullEditor::add(const std::string& reference, const PullCount& count) {
  StatsRecord& stats = stats_.record;
  if (!reference.starts_with(':')) stats.pulls += count.pulls;  // A pull by tag is also counted under its digest.
  stats.last_ms = std::max(stats.last_ms, count.last_ms);
  if (has_pages_) return add_to_page(pull_id(reference), count);
  merge_pulls(stats.entries[reference], count);
  bytes_ += reference.size() + pull_entry_overhead;
  return {};
}

Result<std::string> PullEditor::sweep_page(const std::string& after) {
  HANSA_TRY(const auto rows, planning_.view.range(pull_pages_of(name_), after, 1));
  if (rows.empty()) return std::string();
  HANSA_TRY(Page* const page, load(rows.front()));
  PullCounts& entries = page->record.entries;
  for (auto entry = entries.begin(); entry != entries.end();) {
    HANSA_TRY(const bool needed, needs_last_pull(planning_.view, name_, entry->first));
    if (!needed) mark_changed(*page);
    entry = needed ? std::next(entry) : entries.erase(entry);
  }
  return rows.front().key;
}

// The parts have equal sizes, so each is at least half full. The last one keeps the key.
void PullEditor::put_split(const std::string& key, PullPageRecord page, Draft& draft) const {
  PullCounts& rest = page.entries;
  for (std::size_t parts = (rest.size() - 1) / max_pull_page_entries + 1; parts > 1; --parts) {
    PullPageRecord part;
    for (std::size_t left = rest.size() / parts; left > 0; --left) part.entries.insert(rest.extract(rest.begin()));
    draft.put(pull_pages_of(name_) + rest.begin()->first, part);
  }
  draft.put(key, page);
}

Result<void> PullEditor::finish(Draft& draft) && {
  for (auto& [key, page] : pages_) {
    if (!page.changed) continue;
    if (page.record.entries.empty()) {
      draft.remove(key);
    } else {
      put_split(key, std::move(page.record), draft);
    }
  }
  HANSA_RETURN_IF_ERROR(trim_statistics(planning_.view, name_, stats_.record));
  draft.replace(keys::stats(name_), stats_.mod, stats_.record);
  return {};
}

}  // namespace hansa::catalog
