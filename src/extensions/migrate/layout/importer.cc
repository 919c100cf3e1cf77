#include "extensions/migrate/layout/importer.h"

#include <algorithm>
#include <utility>

#include "base/oci/attachment.h"
#include "base/oci/import_tag.h"
#include "base/strings.h"
#include "net/upstream/guessed_time.h"

namespace hansa::importer {
namespace {

// ErrorCode::denied counts as transient because the operator can fix file permissions.
bool is_transient(ErrorCode code) {
  using enum ErrorCode;
  return code == out_of_space || code == unavailable || code == too_many || code == timeout || code == conflict ||
         code == ambiguous || code == cancelled || code == denied;
}

constexpr std::size_t progress_log_interval = 1000;  // Manifests between two progress log lines.

std::string with_tags(const std::vector<oci::Tag>& tags) {
  std::string text;
  for (const auto& tag : tags) text += (text.empty() ? " (" : ", ") + tag.text();
  return text.empty() ? text : text + ")";
}

// Names an entry of a layout in a problem.
std::string entry_title(const OciLayout& layout, const oci::Digest& digest, const std::vector<oci::Tag>& tags) {
  if (!layout.planned) return layout.path + ": the manifest " + digest.text() + with_tags(tags);
  std::string names;
  for (const auto& tag : tags) strings::append_item(names, ", ", layout.repository.text() + ":" + tag.text());
  return names.empty() ? layout.repository.text() + "@" + digest.text() : names;
}

// The tags of one push.
struct TimedTags {
  std::optional<oci::PushTime> pushed;
  std::vector<oci::Tag> tags = {};
};

// Returns at least one group, the oldest first.
std::vector<TimedTags> group_by_time(const LayoutEntry& entry, std::vector<oci::Tag> tags, std::size_t max_tags) {
  if (tags.empty()) return {TimedTags{entry.pushed}};
  const auto time_of = [&entry](const oci::Tag& tag) {
    return entry.tag_times.contains(tag) ? std::optional(entry.tag_times.at(tag)) : entry.pushed;
  };
  std::ranges::sort(
      tags, {}, [&](const oci::Tag& tag) { return std::pair(time_of(tag).value_or(oci::PushTime()).wall_ms, tag); });
  std::vector<TimedTags> groups;
  for (oci::Tag& tag : tags) {
    if (groups.empty() || groups.back().pushed != time_of(tag) || groups.back().tags.size() == max_tags)
      groups.push_back({time_of(tag)});
    groups.back().tags.push_back(std::move(tag));
  }
  return groups;
}

}  // namespace

io::Task<void> Importer::run(std::vector<OciLayout> layouts) {
  const io::TaskContext& context = co_await io::current_context();
  const bool is_admitted = co_await admit_all(layouts);
  report_.stopped = context.cancelled();
  if (!is_admitted) co_return;
  std::set<oci::RepositoryName> written;  // Several bundles may name the same one.
  for (std::size_t number = 0; const OciLayout& layout : layouts) {
    access_.begin(layout, ++number, layouts.size());
    progress_ = {};
    const std::size_t problems = report_.problems.size();
    auto imported = co_await import_layout(layout);
    report_.stopped = context.cancelled();
    if (report_.stopped) co_return;
    if (imported) {
      if (!layout.planned || !progress_.manifests.empty()) written.insert(layout.repository);
      report_.repositories = written.size();
      if (report_.problems.size() == problems) report_.complete.push_back(layout.path);
      log_.info("imported a repository", {{"repository", layout.repository.text()}, {"path", layout.path}});
    } else {
      report_problem(layout.path, imported.error());
    }
  }
}

io::Task<bool> Importer::admit_all(const std::vector<OciLayout>& layouts) {
  const std::size_t problems = report_.problems.size();
  std::set<oci::RepositoryName> asked;
  for (const OciLayout& layout : layouts) {
    if (!asked.insert(layout.repository).second) continue;
    const auto admitted = co_await access_.admit(layout.repository);
    if (!admitted) report_problem("the whole source", admitted.error());
    if (!admitted && admitted.error().code != ErrorCode::denied) break;
  }
  co_return report_.problems.size() == problems;
}

void Importer::report_problem(const std::string& what, const Error& error) {
  report_.problems.push_back(what + ": " + error.message);
  if (is_transient(error.code)) ++report_.transient_problems;
  if (error.code == ErrorCode::denied && report_.inaccessible.empty()) report_.inaccessible = report_.problems.back();
}

io::Task<Result<LayoutIndex>> Importer::index_of(OciLayout layout) {
  if (layout.planned) co_return *layout.planned;
  HANSA_CO_TRY(const std::string text, co_await access_.read_index(layout));
  co_return parse_layout_index(text);
}

io::Task<void> Importer::check_namespaces(OciLayout layout, const LayoutIndex& index) {
  if (index.homes.empty()) co_return;
  const std::string& name = layout.repository.text();
  const auto here = co_await access_.namespace_of(name.substr(0, name.find('/')));
  for (const auto& [digest, home] : index.homes) {
    const Result<void> safe =
        here ? check_home_namespace(home, *here, accepted_namespaces_.contains(here->name)) : here.error();
    if (!safe) progress_.withheld.emplace(digest, safe.error());
  }
}

io::Task<std::map<oci::Digest, BundledManifest>> Importer::read_manifests(OciLayout layout, const LayoutIndex& index) {
  std::map<oci::Digest, BundledManifest> found;
  std::vector<std::pair<oci::Digest, std::string>> open;  // With their media types.
  for (const auto& [digest, entry] : index.entries) {
    open.emplace_back(digest, entry.media_type);
    for (const oci::Tag& tag : entry.tags) {
      const auto subject = oci::subject_of(tag.text(), digest);
      if (subject) found[digest].subjects.push_back(*subject);
      if (!subject) found[digest].has_own_tag = true;
    }
  }
  for (std::set<oci::Digest> seen; !open.empty();) {
    const auto [digest, media_type] = std::move(open.back());
    open.pop_back();
    if (!seen.insert(digest).second) continue;
    BundledManifest& links = found[digest];
    const auto body = co_await access_.read_manifest(layout, digest);
    if (!body) continue;
    const auto manifest =
        oci::parse_manifest(media_type.empty() ? guess_media_type(*body) : media_type, as_bytes(*body));
    if (!manifest) continue;
    if (manifest->subject) links.subjects.push_back(manifest->subject->digest);
    for (const oci::Descriptor& blob : manifest->blobs) links.blobs.push_back(blob.digest);
    for (const oci::Descriptor& child : manifest->children) {
      links.children.push_back(child.digest);
      open.emplace_back(child.digest, child.media_type);
    }
  }
  co_return found;
}

io::Task<void> Importer::check_purges(OciLayout layout, const LayoutIndex& index) {
  if (!layout.planned) co_return;
  const auto purged = co_await access_.purged_from(layout.repository);
  if (!purged) {  // Any image may have been purged, so each one fails with this error.
    for (const auto& [digest, entry] : index.entries) progress_.withheld.emplace(digest, purged.error());
    co_return;
  }
  if (purged->empty()) co_return;
  const auto manifests = co_await read_manifests(layout, index);
  for (const auto& [digest, cause] : find_purged_content(manifests, {purged->begin(), purged->end()})) {
    const std::string reason = "it is omitted, because " + cause.text() +
                               " was purged from this repository; to have it anyway, push it with a client";
    progress_.withheld.emplace(digest, make_error(ErrorCode::invalid, Subject::manifest, reason));
  }
}

io::Task<Result<void>> Importer::import_layout(OciLayout layout) {
  HANSA_CO_TRY(const LayoutIndex index, co_await index_of(layout));
  for (const auto& problem : index.problems) report_.problems.push_back(layout.path + "/index.json: " + problem);
  co_await check_namespaces(layout, index);
  co_await check_purges(layout, index);
  const io::TaskContext& context = co_await io::current_context();
  const LayoutAccess::Entries entries = access_.in_order_of_push(index, layout);
  progress_.entries.insert(entries.begin(), entries.end());
  const bool may_prepare = progress_.withheld.empty();  // A preparation may store the entries.
  for (std::size_t next = 0, prepared = 0; next < entries.size(); ++next) {
    if (may_prepare && next == prepared) prepared += co_await access_.prepare(layout, std::span(entries).subspan(next));
    if (context.cancelled()) break;
    const auto& [digest, entry] = entries[next];
    auto imported = co_await import_manifest(layout, digest, entry.media_type, entry.tags, max_layout_depth);
    if (imported) continue;
    report_problem(entry_title(layout, digest, entry.tags), imported.error());
    // After a transient problem the import is repeated, and then finds the proper names.
    if (!is_transient(imported.error().code)) progress_.failed = true;
  }
  if (!layout.planned) co_await tag_unnamed(layout, index);
  if (!layout.planned || layout.from_registry) co_return {};
  for (const auto& [digest, entry] : entries) {
    if (!progress_.manifests.contains(digest) || is_kept(digest)) continue;
    // An attachment also stays with a subject that arrived earlier.
    if (const auto subject = progress_.manifests.at(digest).subject) {
      const auto present = co_await access_.confirm_manifest(layout.repository, *subject);
      if (present) continue;
    }
    report_.untagged.push_back(entry_title(layout, digest, {}));
  }
  co_return {};
}

bool Importer::is_kept(const oci::Digest& digest) const {
  const ImportedManifest& manifest = progress_.manifests.at(digest);
  return manifest.tagged || progress_.children.contains(digest) ||
         (manifest.subject && progress_.manifests.contains(*manifest.subject));
}

bool Importer::needs_import_tag(const OciLayout& layout, const LayoutIndex& index, const oci::Digest& digest) const {
  if (progress_.manifests.at(digest).tagged) return false;
  const auto entry = index.entries.find(digest);
  if (entry != index.entries.end() && entry->second.named) return true;
  if (is_kept(digest)) return false;
  // It may be a child or a referrer of a manifest that could not be imported.
  return !(layout.from_registry || index.in_push_order) || progress_.failed || !index.problems.empty();
}

io::Task<void> Importer::tag_unnamed(OciLayout layout, const LayoutIndex& index) {
  std::map<oci::Digest, std::string> media_types;
  for (const auto& [digest, manifest] : progress_.manifests) {
    if (needs_import_tag(layout, index, digest)) media_types.emplace(digest, manifest.media_type);
  }
  progress_.blobs.clear();  // Garbage collection may have removed some of them since.
  const io::TaskContext& context = co_await io::current_context();
  for (const auto& [digest, media_type] : media_types) {
    if (context.cancelled()) co_return;
    const std::vector<oci::Tag> tags{oci::import_tag(digest)};
    auto tagged = co_await import_manifest(layout, digest, media_type, tags, max_layout_depth);
    if (!tagged) {
      report_problem(entry_title(layout, digest, tags), tagged.error());
    } else if (progress_.manifests.at(digest).tagged) {
      report_.import_tags.push_back(layout.repository.text() + ":" + tags.front().text());
    }
  }
}

io::Task<Result<void>> Importer::import_manifest(OciLayout layout, oci::Digest digest, std::string media_type,
                                                 std::vector<oci::Tag> tags, std::size_t depth) {
  if (depth == 0) co_return make_error(ErrorCode::invalid, Subject::manifest, "indexes are nested too deeply");
  if (progress_.manifests.contains(digest) && tags.empty()) co_return {};
  if (progress_.withheld.contains(digest)) co_return progress_.withheld.at(digest);
  HANSA_CO_TRY(std::string body, co_await access_.read_manifest(layout, digest));
  if (media_type.empty()) media_type = guess_media_type(body);
  HANSA_CO_TRY(auto manifest, oci::parse_manifest(media_type, as_bytes(body)));
  HANSA_CO_RETURN_IF_ERROR(co_await import_references(layout, manifest, depth));
  HANSA_CO_TRY(tags, co_await free_tags(layout.repository, digest, std::move(tags)));
  co_await guess_time(layout, digest, manifest);
  HANSA_CO_RETURN_IF_ERROR(co_await put(layout, digest, media_type, std::move(body), tags));
  for (const auto& child : manifest.children) progress_.children.insert(child.digest);
  const auto [imported, is_new] = progress_.manifests.try_emplace(digest);
  imported->second.media_type = std::move(media_type);
  if (manifest.subject) imported->second.subject = manifest.subject->digest;
  if (!tags.empty()) imported->second.tagged = true;
  if (is_new && ++report_.manifests % progress_log_interval == 0) {
    log_.info("import in progress", {{"manifests", report_.manifests}, {"repository", layout.repository.text()}});
  }
  co_return {};
}

io::Task<Result<void>> Importer::import_references(OciLayout layout, oci::Manifest manifest, std::size_t depth) {
  HANSA_CO_RETURN_IF_ERROR(co_await import_blobs(layout, manifest.blobs));
  for (const auto& child : manifest.children) {
    HANSA_CO_RETURN_IF_ERROR(co_await import_child(layout, child, depth - 1));
  }
  const auto is_skipped = [this](const oci::Descriptor& child) { return progress_.skipped.contains(child.digest); };
  const bool is_exported_image = layout.planned && !layout.planned->in_push_order && depth == max_layout_depth;
  if (is_exported_image && !manifest.children.empty() && std::ranges::all_of(manifest.children, is_skipped)) {
    const std::string remedy = layout.from_registry ? "push it there again" : "export it again";
    co_return make_error(ErrorCode::not_found, "the source has none of its platforms; " + remedy);
  }
  HANSA_CO_RETURN_IF_ERROR(co_await confirm_children(layout, manifest.children, depth - 1));
  // A non-distributable layer need not be in the layout. Import it if it is.
  for (const auto& layer : manifest.foreign) {
    const bool absent = co_await access_.is_absent(layout, layer.digest);
    if (absent) continue;
    auto imported = co_await import_blobs(layout, std::vector(1, layer));
    if (!imported) report_problem(layout.path + ": the layer " + layer.digest.text(), imported.error());
  }
  co_return {};
}

io::Task<Result<void>> Importer::import_child(OciLayout layout, oci::Descriptor child, std::size_t depth) {
  if (progress_.skipped.contains(child.digest)) co_return {};
  const bool absent = co_await access_.is_absent(layout, child.digest);
  if (absent) {
    ++report_.absent_children;
  } else {
    auto imported = co_await import_manifest(layout, child.digest, child.media_type, {}, depth);
    if (imported || layout.planned || is_transient(imported.error().code)) co_return imported;
    report_problem(layout.path + ": the manifest " + child.digest.text() + " of an index", imported.error());
    progress_.failed = true;
  }
  progress_.skipped.insert(child.digest);
  co_return {};
}

// The registry accepts an index whose children are missing.
io::Task<Result<void>> Importer::confirm_children(OciLayout layout, std::vector<oci::Descriptor> children,
                                                  std::size_t depth) {
  for (const auto& child : children) {
    if (!progress_.manifests.contains(child.digest)) continue;
    const auto present = co_await access_.confirm_manifest(layout.repository, child.digest);
    if (present) continue;
    if (present.error().code != ErrorCode::not_found) co_return present.error();
    progress_.manifests.erase(child.digest);
    --report_.manifests;
    progress_.blobs.clear();
    HANSA_CO_RETURN_IF_ERROR(co_await import_child(layout, child, depth));
  }
  co_return {};
}

io::Task<Result<void>> Importer::import_blobs(OciLayout layout, std::vector<oci::Descriptor> blobs) {
  std::erase_if(blobs, [this](const oci::Descriptor& blob) { return progress_.blobs.contains(blob.digest); });
  HANSA_CO_RETURN_IF_ERROR(co_await access_.import_blobs(std::move(layout), blobs, report_.blobs));
  for (const oci::Descriptor& blob : blobs) progress_.blobs.insert(blob.digest);
  co_return {};
}

io::Task<Result<std::vector<oci::Tag>>> Importer::free_tags(oci::RepositoryName repository, oci::Digest digest,
                                                            std::vector<oci::Tag> tags) {
  std::vector<oci::Tag> free;
  for (oci::Tag& tag : tags) {
    HANSA_CO_TRY(const auto there, co_await access_.fixed_target(repository, tag));
    if (!there || *there == digest) {
      free.push_back(std::move(tag));
    } else {
      report_.problems.push_back(repository.text() + ":" + tag.text() + " already exists and was not changed to " +
                                 digest.text() + "; --overwrite would replace it");
    }
  }
  co_return free;
}

io::Task<void> Importer::guess_time(OciLayout layout, oci::Digest digest, oci::Manifest manifest) {
  if (!layout.guesses_times || !progress_.entries.contains(digest) || progress_.entries.at(digest).pushed) co_return;
  const auto read = [&](oci::Descriptor part) { return access_.read_manifest(layout, part.digest); };
  const oci::PushTime guess = co_await upstream::guess_push_time(std::move(manifest), read);
  progress_.entries.at(digest).pushed = guess;
}

io::Task<Result<void>> Importer::put(OciLayout layout, oci::Digest digest, std::string media_type, std::string body,
                                     std::vector<oci::Tag> tags) {
  std::vector<std::pair<std::string, Error>> refusals;
  bool is_stored = false;
  const LayoutEntry entry = progress_.entries.contains(digest) ? progress_.entries.at(digest) : LayoutEntry();
  for (const auto& [pushed, some] : group_by_time(entry, std::move(tags), access_.max_tags_per_put())) {
    const auto stored = co_await access_.put_manifest(layout.repository, {digest, media_type, body, some, pushed});
    if (!stored) {
      refusals.emplace_back(entry_title(layout, digest, some), stored.error());
      continue;
    }
    is_stored = true;
    report_.tags += some.size();
    if (!layout.planned) continue;
    for (const oci::Tag& tag : some) {
      const std::string name = entry_title(layout, digest, {tag});
      if (tag == oci::import_tag(digest)) {
        report_.import_tags.push_back(name);
      } else {
        report_.names.push_back(name + "@" + digest.text());
      }
    }
  }
  if (!is_stored) co_return refusals.front().second;
  for (const auto& [title, error] : refusals) report_problem(title, error);
  co_return {};
}

}  // namespace hansa::importer
