// RepositoryWriter changes the tags and manifests of one repository, and keeps its summary (summary_rows.h) equal to
// what those rows imply. The cost follows the number of tags that a change affects.
//
// Each tag contributes to the summary, and its contribution is a function of the rows. Before a row changes, the writer
// withdraws every tag that depends on it: it computes the contribution from the old rows and subtracts it. finish()
// adds those tags again. For example, the arrival of a child withdraws the tags of the indexes that list it.
//
// The methods fail like those of RowWriter. After an error, the caller must roll back.
//
// Thread safety: each object uses one connection, within one transaction of the caller.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <utility>

#include "extensions/search/summary_rows.h"

namespace hansa::search {

// The platforms and vendors of an entry are chosen among this many distinct ones. With more, the entry is truncated.
inline constexpr std::size_t max_examined_traits = 1024;

class RepositoryWriter {
 public:
  // `entry` comes from SummaryRows::repository().
  RepositoryWriter(meta::sqlite::Connection& connection, RepositoryEntry entry)
      : sql_(connection), rows_(connection), writer_(connection), summary_(connection), entry_(std::move(entry)) {}

  Result<void> set_tag(const std::string& name, const std::optional<TagRow>& row);  // nullopt removes the tag.
  // Returns the new row. It has no pulls and no scan until the caller sets them.
  Result<ManifestRow> put_manifest(const std::string& digest, const Push& push, const Content& content,
                                   const std::optional<Retry>& retry);
  Result<void> update_push(const std::string& digest, const Push& push);
  Result<void> remove_manifest(const std::string& digest);
  Result<void> set_pulls(ManifestId id, const PullEntry& pulls);
  Result<void> set_scan(const ManifestRow& row, const ScanEntry& scan);
  // Stores and returns the entry. Call it once, after the last change to any repository in the transaction.
  Result<RepositoryEntry> finish();

 private:
  struct Tree;
  // In the methods that count, `sign` is 1 to add and -1 to subtract.
  Result<void> withdraw(const std::string& tag);
  Result<void> withdraw_dependents(const std::string& digest);
  void count_manifest(const Outline& outline, std::int64_t sign);
  Result<void> count_tag(const std::string& name, std::int64_t sign);
  Result<void> count_shown_tag(const TagRow& tag, const ManifestRow& root, std::int64_t sign);
  Result<void> insert_image(const TagRow& tag, const Tree& tree, std::int64_t number);
  Result<void> count_traits(const std::string& tag, const Tree& tree, std::int64_t sign);
  Result<void> count_tree(const Tree& tree, std::int64_t sign);
  Result<void> count_blob(const BlobSize& blob, std::int64_t sign);
  Result<bool> is_signed(const std::string& digest);
  Result<void> read_traits();

  Sql sql_;
  RowReader rows_;
  RowWriter writer_;
  SummaryRows summary_;
  RepositoryEntry entry_;
  std::set<std::string> withdrawn_;
  std::set<std::string> subjects_;  // The digests whose signatures may have changed.
  std::set<Fingerprint> released_;  // The reports that have lost a manifest.
};

}  // namespace hansa::search
