#include "extensions/search/repository_writer.h"

#include <algorithm>
#include <limits>
#include <map>
#include <vector>

#include "base/natural_order.h"
#include "extensions/search/encoding.h"
#include "extensions/search/image_tree.h"
#include "extensions/search/scan_table.h"

namespace hansa::search {
namespace {

void add_signed(std::uint64_t& sum, std::int64_t sign, std::uint64_t amount = 1) {
  sum = sign > 0 ? sum + amount : sum - amount;
}

// A manifest can claim any size for a foreign layer. A sum that has saturated could not be reduced again, so the upper
// and lower halves of the sizes are added separately.
constexpr int half_size_bits = 32;

void add_to_size(RepositoryEntry::Sums& sums, std::int64_t sign, std::uint64_t size) {
  add_signed(sums.upper_size, sign, size >> half_size_bits);
  add_signed(sums.lower_size, sign, static_cast<std::uint32_t>(size));
}

std::uint64_t total_size(const RepositoryEntry::Sums& sums) {
  const auto upper = std::min<std::uint64_t>(sums.upper_size, std::numeric_limits<std::uint32_t>::max());
  return add_sizes(upper << half_size_bits, sums.lower_size);
}

// Orders the tags of images that were built at the same time; the lowest is the newest. Like zot, this keeps the
// earlier tag. Artifacts have no such time, and users expect the latest version of a chart, so the later tag wins.
std::int64_t precedence_of(const TagRow& tag, Instant built) {
  const auto mod = static_cast<std::int64_t>(tag.mod);
  return built == unknown_time ? -mod : mod;
}

// Returns false if the entry has no space for the trait.
bool add_trait(const Trait& trait, RepositoryEntry& entry) {
  if (!trait.vendor.empty()) {
    if (entry.vendors.size() == max_repository_vendors) return false;
    entry.vendors.push_back(trait.vendor);
    return true;
  }
  const auto found = std::ranges::find(entry.platforms, trait.platform.platform, &PlatformEntry::platform);
  if (found != entry.platforms.end()) {
    found->configured = found->configured || trait.platform.configured;
    return true;
  }
  if (entry.platforms.size() == max_repository_platforms) return false;
  entry.platforms.push_back(trait.platform);
  return true;
}

}  // namespace

// The rows that a tagged manifest leads to.
struct RepositoryWriter::Tree {
  const ManifestRow& root;
  std::map<std::string, std::optional<ManifestRow>> children;  // By digest, at all levels. Absent ones are nullopt.
  std::vector<const ManifestRow*> present;                     // The root and the children, in the order of the walk.
  ImageTree image;
};

Result<void> RepositoryWriter::set_tag(const std::string& name, const std::optional<TagRow>& row) {
  HANSA_RETURN_IF_ERROR(withdraw(name));
  return row ? writer_.put_tag(entry_.name, *row) : writer_.remove_tag(entry_.name, name);
}

Result<ManifestRow> RepositoryWriter::put_manifest(const std::string& digest, const Push& push, const Content& content,
                                                   const std::optional<Retry>& retry) {
  HANSA_RETURN_IF_ERROR(remove_manifest(digest));
  HANSA_TRY(const ManifestId id, writer_.insert_manifest(entry_.name, digest, push, content, retry));
  const Outline& outline = content.outline;
  count_manifest(outline, 1);
  HANSA_RETURN_IF_ERROR(sql_.run("INSERT INTO state VALUES(?1, ?2, 0, ?3, 0, ?4, ?5, 0, ?6, 0)", entry_.name, id,
                                 unknown_time, unscanned(outline).danger, outline.built,
                                 !outline.is_index && outline.kind == Kind::image));
  return ManifestRow{.id = id, .digest = digest, .push = push, .outline = outline};
}

Result<void> RepositoryWriter::update_push(const std::string& digest, const Push& push) {
  HANSA_TRY(const auto row, rows_.manifest(entry_.name, digest));
  // The summary depends on no other field, so one more tag does not withdraw those that the manifest has.
  if (row && row->push.created != push.created) HANSA_RETURN_IF_ERROR(withdraw_dependents(digest));
  return writer_.update_push(entry_.name, digest, push);
}

// Withdraws the dependents of an absent manifest too, which put_manifest() relies on.
Result<void> RepositoryWriter::remove_manifest(const std::string& digest) {
  HANSA_RETURN_IF_ERROR(withdraw_dependents(digest));
  HANSA_TRY(const auto row, rows_.manifest(entry_.name, digest));
  if (!row) return {};
  count_manifest(row->outline, -1);
  HANSA_TRY(const ManifestState state, summary_.state(entry_.name, row->id));
  if (state.scan.has_result()) released_.insert(state.scan.report);
  HANSA_RETURN_IF_ERROR(sql_.run("DELETE FROM state WHERE repository=?1 AND id=?2", entry_.name, row->id));
  return writer_.remove_manifest(*row);
}

Result<void> RepositoryWriter::set_pulls(ManifestId id, const PullEntry& pulls) {
  HANSA_TRY(const ManifestState before, summary_.state(entry_.name, id));
  if (before.pulls == pulls) return {};
  HANSA_RETURN_IF_ERROR(sql_.run("UPDATE state SET pulls=?3, last_pull=?4 WHERE repository=?1 AND id=?2", entry_.name,
                                 id, pulls.count, pulls.last));
  HANSA_RETURN_IF_ERROR(
      sql_.run("UPDATE image SET downloads=?2, pulled=?3 WHERE manifest=?1", id, pulls.count, pulls.last));
  if (sql_.connection().changes() > 0) entry_.downloads = entry_.downloads - before.pulls.count + pulls.count;
  return {};
}

Result<void> RepositoryWriter::set_scan(const ManifestRow& row, const ScanEntry& scan) {
  HANSA_TRY(const ManifestState before, summary_.state(entry_.name, row.id));
  if (before.scan == scan) return {};
  if (before.scan.danger != scan.danger) HANSA_RETURN_IF_ERROR(withdraw_dependents(row.digest));
  if (before.scan.has_result()) released_.insert(before.scan.report);
  return sql_.run("UPDATE state SET report=?3, danger=?4, incomplete=?5 WHERE repository=?1 AND id=?2", entry_.name,
                  row.id, scan.report, scan.danger, scan.incomplete);
}

Result<void> RepositoryWriter::withdraw(const std::string& tag) {
  if (!withdrawn_.insert(tag).second) return {};
  if (auto subject = digest_signed_by(tag)) subjects_.insert(*std::move(subject));
  return count_tag(tag, -1);
}

// These depend on a manifest: its own tags, those of the indexes above it, and the tags that describe it, which are
// hidden only while it exists.
Result<void> RepositoryWriter::withdraw_dependents(const std::string& digest) {
  HANSA_TRY(auto tags, rows_.tags_of(entry_.name, digest));
  HANSA_TRY(const auto above,
            sql_.texts("SELECT i.name FROM reach r CROSS JOIN image i ON i.manifest=r.root WHERE r.child=?1",
                       manifest_key(entry_.name, digest)));
  tags.insert(tags.end(), above.begin(), above.end());
  for (const std::string_view suffix : oci::cosign_suffixes) {
    if (suffix != oci::signature_suffix) tags.push_back(cosign_tag_of(digest, suffix));
  }
  for (const std::string& tag : tags) HANSA_RETURN_IF_ERROR(withdraw(tag));
  return {};
}

void RepositoryWriter::count_manifest(const Outline& outline, std::int64_t sign) {
  add_signed(entry_.manifests, sign);
  if (!outline.subject.empty()) add_signed(entry_.sums.attachments, sign);
  if (outline.signs_subject != SigningTool::none) subjects_.insert(outline.subject);
}

Result<void> RepositoryWriter::count_tag(const std::string& name, std::int64_t sign) {
  HANSA_TRY(const auto tag, rows_.tag(entry_.name, name));
  if (!tag) return {};
  HANSA_TRY(const auto root, rows_.manifest(entry_.name, tag->digest));
  if (!root || !root->is_named_by(*tag)) return {};
  std::optional<ManifestRow> described;  // The tag is shown among the referrers of this image.
  if (const auto digest = digest_described_by(name); digest && *digest != tag->digest) {
    HANSA_TRY(described, rows_.manifest(entry_.name, *digest));
  }
  if (!described && !is_hidden(name, *root)) return count_shown_tag(*tag, *root, sign);
  if (described || digest_signed_by(name)) add_signed(entry_.sums.attachments, sign);
  return {};
}

Result<void> RepositoryWriter::count_shown_tag(const TagRow& tag, const ManifestRow& root, std::int64_t sign) {
  Tree tree{.root = root, .children = {}, .present = {&root}, .image = {}};
  const FindManifest find = [&](const std::string& digest) -> Result<const ManifestRow*> {
    const auto [child, is_new] = tree.children.try_emplace(digest);
    if (is_new) {
      HANSA_TRY(child->second, rows_.manifest(entry_.name, digest));
      if (child->second) tree.present.push_back(&*child->second);
    }
    return child->second ? &*child->second : nullptr;
  };
  HANSA_TRY(tree.image, flatten(root, find));
  add_signed(entry_.tags, sign);
  if (sign < 0)
    HANSA_RETURN_IF_ERROR(sql_.run("DELETE FROM image WHERE repository=?1 AND name=?2", entry_.name, tag.name));
  HANSA_TRY(const auto other, sql_.number("SELECT max(number) FROM image WHERE manifest=?1", root.id));
  if (sign > 0) HANSA_RETURN_IF_ERROR(insert_image(tag, tree, other.value_or(0) + 1));
  if (!other) {
    add_signed(entry_.images, sign);
    HANSA_RETURN_IF_ERROR(count_tree(tree, sign));
  }
  return count_traits(tag.name, tree, sign);
}

Result<void> RepositoryWriter::insert_image(const TagRow& tag, const Tree& tree, std::int64_t number) {
  std::vector<LeafEntry> leaves;
  std::int64_t danger = danger_of_artifact;
  for (const Leaf& leaf : tree.image.leaves) {
    leaves.push_back({leaf.row->id, leaf.platform});
    HANSA_TRY(const ManifestState state, summary_.state(entry_.name, leaf.row->id));
    danger = std::max(danger, state.scan.danger);
  }
  HANSA_TRY(const ManifestState own, summary_.state(entry_.name, tree.root.id));
  HANSA_TRY(const bool has_signature, is_signed(tree.root.digest));
  const ImageFigures figures = figures_of(tree.root, tree.image.leaves);
  const std::string stored_leaves = encode(leaves);
  const std::string ordinal = natural_key(tag.name);
  return sql_.run("INSERT INTO image VALUES(?1, ?2, ?3, ?4, ?5, ?6, ?7, ?8, ?9, ?10, ?11, ?12, ?13, ?14, ?15, ?16)",
                  entry_.name, tag.name, tree.root.id, number, figures.updated, tag.tagged, figures.built, figures.size,
                  own.pulls.count, danger, figures.kind, has_signature, as_bytes(stored_leaves),
                  precedence_of(tag, figures.built), own.pulls.last, as_bytes(ordinal));
}

Result<void> RepositoryWriter::count_traits(const std::string& tag, const Tree& tree, std::int64_t sign) {
  std::vector<Trait> traits;
  for (const Leaf& leaf : tree.image.leaves) {
    if (!leaf.platform.empty()) traits.push_back({{}, {leaf.platform, !leaf.row->outline.platform.empty()}});
  }
  for (const ManifestRow* row : tree.present) {
    if (!row->outline.vendor.empty()) traits.push_back({row->outline.vendor, {}});
  }
  const std::string_view write = sign > 0
                                     ? "INSERT OR IGNORE INTO trait VALUES(?1, ?2, ?3, ?4)"
                                     : "DELETE FROM trait WHERE repository=?1 AND value=?2 AND tag=?3 AND position=?4";
  for (std::size_t position = 0; position < traits.size(); ++position) {
    const std::string value = encode(traits[position]);
    HANSA_RETURN_IF_ERROR(sql_.run(write, entry_.name, as_bytes(value), tag, position));
  }
  return {};
}

// Counts what a manifest contributes once, however many tags it has.
Result<void> RepositoryWriter::count_tree(const Tree& tree, std::int64_t sign) {
  HANSA_TRY(const ManifestState own, summary_.state(entry_.name, tree.root.id));
  add_signed(entry_.downloads, sign, own.pulls.count);
  if (tree.image.truncated) add_signed(entry_.sums.truncated_images, sign);
  const std::string_view write =
      sign > 0 ? "INSERT INTO reach VALUES(?1, ?2)" : "DELETE FROM reach WHERE child=?1 AND root=?2";
  for (const auto& [digest, child] : tree.children) {
    HANSA_RETURN_IF_ERROR(sql_.run(write, manifest_key(entry_.name, digest), tree.root.id));
  }
  for (const Leaf& leaf : tree.image.leaves) {
    HANSA_RETURN_IF_ERROR(
        sql_.run("UPDATE state SET uses=uses+?3 WHERE repository=?1 AND id=?2", entry_.name, leaf.row->id, sign));
  }
  for (const ManifestRow* row : tree.present) {
    HANSA_RETURN_IF_ERROR(count_blob({fingerprint_of(row->digest), row->outline.size}, sign));
    for (const BlobSize& blob : row->outline.blobs) HANSA_RETURN_IF_ERROR(count_blob(blob, sign));
  }
  return {};
}

// If manifests claim different sizes for one digest, the greatest counts, so the order of their pushes does not matter.
Result<void> RepositoryWriter::count_blob(const BlobSize& blob, std::int64_t sign) {
  const std::uint64_t size = add_sizes(blob.size, 0);
  HANSA_RETURN_IF_ERROR(
      sql_.run("UPDATE blob SET uses=uses+?4 WHERE repository=?1 AND digest=?2 AND size=?3 AND uses+?4>0", entry_.name,
               blob.digest, size, sign));
  if (sql_.connection().changes() > 0) return {};  // This is neither its first use nor its last.
  HANSA_TRY(const auto other, sql_.number("SELECT max(size) FROM blob WHERE repository=?1 AND digest=?2 AND size<>?3",
                                          entry_.name, blob.digest, size));
  add_to_size(entry_.sums, sign, size - std::min(size, static_cast<std::uint64_t>(other.value_or(0))));
  return sql_.run(sign > 0 ? "INSERT INTO blob VALUES(?1, ?2, ?3, 1)"
                           : "DELETE FROM blob WHERE repository=?1 AND digest=?2 AND size=?3",
                  entry_.name, blob.digest, size);
}

Result<bool> RepositoryWriter::is_signed(const std::string& digest) {
  HANSA_TRY(const auto signatures, rows_.referrers(entry_.name, digest, true, 1));
  if (!signatures.empty()) return true;
  HANSA_TRY(const auto tag, rows_.tag(entry_.name, cosign_tag_of(digest)));
  if (!tag) return false;
  HANSA_TRY(const auto row, rows_.manifest(entry_.name, tag->digest));
  return row && row->is_named_by(*tag) && is_hidden(tag->name, *row);
}

// Lists platforms and vendors in the order of the first tags that have them. It reads one row for each distinct value.
Result<void> RepositoryWriter::read_traits() {
  std::map<std::pair<std::string, std::int64_t>, Trait> traits;  // By tag and position.
  std::string value;
  const auto read = [&](const Sql::Row& row) {
    value = as_text(row.column_blob(0));
    return decode(value, traits[{std::string(row.column_text(1)), row.column_int(2)}]);
  };
  for (std::size_t i = 0; i == traits.size() && i < max_examined_traits; ++i) {
    const std::string after = value;
    HANSA_RETURN_IF_ERROR(
        sql_.each("SELECT value, tag, position FROM trait WHERE repository=?1 AND value>?2 ORDER BY value, tag LIMIT 1",
                  read, entry_.name, as_bytes(after)));
  }
  static_assert(max_examined_traits > 2 * max_repository_platforms + max_repository_vendors);
  entry_.platforms.clear();
  entry_.vendors.clear();
  entry_.truncated = entry_.sums.truncated_images > 0;
  for (const auto& [first, trait] : traits) entry_.truncated = !add_trait(trait, entry_) || entry_.truncated;
  return {};
}

Result<RepositoryEntry> RepositoryWriter::finish() {
  for (const std::string& tag : withdrawn_) HANSA_RETURN_IF_ERROR(count_tag(tag, 1));
  for (const std::string& digest : subjects_) {
    HANSA_TRY(const bool has_signature, is_signed(digest));
    HANSA_RETURN_IF_ERROR(sql_.run("UPDATE image SET signed=?2 WHERE manifest=(SELECT id FROM manifest WHERE key=?1)",
                                   manifest_key(entry_.name, digest), has_signature));
  }
  for (const Fingerprint report : released_) {
    HANSA_TRY(const auto user, sql_.number("SELECT id FROM state WHERE report=?1 AND report<>0", report));
    if (!user) HANSA_RETURN_IF_ERROR(ReportRows(sql_.connection()).remove(report));
  }
  if (!withdrawn_.empty()) HANSA_RETURN_IF_ERROR(read_traits());
  HANSA_TRY(const auto newest, summary_.newest_tag(entry_.name));
  HANSA_TRY(const auto tagged,
            sql_.number("SELECT tagged FROM image WHERE repository=?1 ORDER BY tagged DESC LIMIT 1", entry_.name));
  HANSA_TRY(const auto pulled, sql_.number("SELECT max(last_pull) FROM state WHERE repository=?1", entry_.name));
  entry_.pulled = pulled.value_or(unknown_time);
  entry_.newest = newest.value_or(TagEntry());
  entry_.tagged = tagged.value_or(unknown_time);
  entry_.updated = std::max(entry_.newest.built, entry_.tagged);
  entry_.size = total_size(entry_.sums);
  const std::string stored = encode(entry_);
  HANSA_RETURN_IF_ERROR(entry_.manifests == 0 ? sql_.run("DELETE FROM repository WHERE name=?1", entry_.name)
                                              : sql_.run("INSERT OR REPLACE INTO repository VALUES(?1, ?2)",
                                                         entry_.name, as_bytes(stored)));
  return std::move(entry_);
}

}  // namespace hansa::search
