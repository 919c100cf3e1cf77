#include "catalog/plan/pull_editor.h"

#include <algorithm>

#include "catalog/records/key_names.h"
#include "catalog/records/mirror_records.h"

namespace hansa::catalog {
namespace {

std::size_t bytes_of_pulls(const PullCounts& counts) {
  std::size_t bytes = 0;
  for (const auto& [reference, count] : counts) bytes += reference.size() + pull_entry_overhead;
  return bytes;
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
  for (const char* kind : {key_name::manifest, key_name::tombstone, key_name::incomplete}) {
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
  HANSA_TRY(const Page* const page, page_of(pull_id(reference)));
  const auto found = page->record.entries.find(pull_id(reference));
  return found == page->record.entries.end() ? PullCount() : found->second;
}

Result<void> PullEditor::add(const std::string& reference, const PullCount& count) {
  StatsRecord& stats = stats_.record;
  if (!reference.starts_with(':')) stats.pulls += count.pulls;  // A pull by tag is also counted under its digest.
  stats.last_ms = std::max(stats.last_ms, count.last_ms);
  return add_to_page(pull_id(reference), count);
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
  draft.replace(keys::stats(name_), stats_.mod, stats_.record);
  return {};
}

}  // namespace hansa::catalog
