#include "extensions/migrate/importer/distribution.h"

#include <algorithm>
#include <cstdint>
#include <filesystem>
#include <map>
#include <optional>
#include <set>
#include <string_view>
#include <system_error>
#include <utility>
#include <vector>

#include "base/json.h"
#include "extensions/migrate/importer/registry_writer.h"
#include "extensions/migrate/importer/source_files.h"
#include "extensions/migrate/importer/survey.h"

namespace hansa::importer {
namespace {

constexpr const char* gitlab_database_marker = "docker/registry/lockfiles/database-in-use";
constexpr std::size_t max_link_file = 1024;  // Bytes.

std::string data_path(const oci::Digest& digest) {
  const std::string hex = digest.hex();
  return "docker/registry/v2/blobs/" + std::string(to_string(digest.algorithm())) + "/" + hex.substr(0, 2) + "/" + hex +
         "/data";
}

// Returns the part of `path` between `prefix` and `suffix`, or nullopt if it lacks one of them.
std::optional<std::string> between(std::string_view path, std::string_view prefix, std::string_view suffix) {
  if (path.size() <= prefix.size() + suffix.size() || !path.starts_with(prefix) || !path.ends_with(suffix)) return {};
  return std::string(path.substr(prefix.size(), path.size() - prefix.size() - suffix.size()));
}

// Parses "ALGORITHM/HEX".
Result<oci::Digest> digest_in_path(std::string text) {
  std::ranges::replace(text, '/', ':');
  return oci::Digest::parse(text);
}

// Presents one repository after the other as an OCI layout.
class DistributionLayouts final : public RegistryWriter {
 public:
  DistributionLayouts(const ImportPorts& ports, bool overwrite)
      : RegistryWriter(ports, overwrite), source_(ports.source) {}

  // Receives the entries that are skipped.
  void report_to(std::vector<std::string>& problems) { problems_ = &problems; }
  // Returns an image that never had one of the tags, and that is neither a part of an index nor a referrer.
  io::Task<std::optional<oci::Digest>> find_never_tagged(OciLayout layout);

  io::Task<Result<std::string>> read_index(OciLayout layout) override;
  Entries in_order_of_push(const LayoutIndex& index, const OciLayout& /*layout*/) override {
    Entries entries(index.entries.begin(), index.entries.end());
    std::ranges::sort(entries, {},
                      [this](const auto& one) { return std::pair(pushed_.at(one.first), one.second.row); });
    for (auto& [digest, entry] : entries) entry.pushed = as_push_time(pushed_.at(digest));
    return entries;
  }
  io::Task<Result<std::string>> read_manifest(OciLayout layout, oci::Digest digest) override;
  io::Task<bool> is_absent(OciLayout /*layout*/, oci::Digest digest) override {
    co_return !pushed_.contains(digest) && !layers_.contains(digest);
  }
  io::Task<Result<void>> import_blobs(OciLayout layout, std::vector<oci::Descriptor> blobs,
                                      std::size_t& added) override;

 private:
  using TagLinks = std::map<std::string, SourceTree::File>;  // By the name of the tag.
  io::Task<Result<TagLinks>> list_links(std::string directory);
  io::Task<Result<oci::Digest>> resolve_tag(std::string name, std::string link);
  std::string blob_path(const OciLayout&, const oci::Digest& digest) const override { return data_path(digest); }

  SourceTree& source_;
  std::vector<std::string>* problems_ = nullptr;
  // Of the current repository: its manifests, with the time of their last push, and its blobs.
  std::map<oci::Digest, std::int64_t> pushed_;
  std::set<oci::Digest> layers_;
  std::set<oci::Digest> once_tagged_;
};

io::Task<Result<DistributionLayouts::TagLinks>> DistributionLayouts::list_links(std::string directory) {
  pushed_.clear();
  layers_.clear();
  once_tagged_.clear();
  TagLinks tags;
  const std::string layers = directory + "_layers/";
  const std::string manifests = directory + "_manifests/";
  const SourceTree::Visit visit = [&](const SourceTree::File& file) {
    if (const auto tag = between(file.path, manifests + "tags/", "/current/link")) tags[*tag] = file;
    if (const auto past = between(file.path, manifests + "tags/", "/link"); past && past->contains("/index/")) {
      const std::string tag = past->substr(0, past->find('/'));
      tags.try_emplace(tag, SourceTree::File{manifests + "tags/" + tag + "/current/link"});  // Reported if it is lost.
      if (const auto digest = digest_in_path(past->substr((tag + "/index/").size()))) once_tagged_.insert(*digest);
    }
    if (const auto layer = between(file.path, layers, "/link")) {
      if (const auto digest = digest_in_path(*layer)) layers_.insert(*digest);
    }
    const auto revision = between(file.path, manifests + "revisions/", "/link");
    if (!revision || revision->contains("/signatures/")) return;  // Versions before 2.3 stored those of schema 1.
    const auto digest = digest_in_path(*revision);
    if (digest) pushed_[*digest] = file.modified;
    if (!digest) problems_->push_back(source_.location(file.path) + ": " + digest.error().message);
  };
  HANSA_CO_RETURN_IF_ERROR(co_await source_.list(layers, visit));
  HANSA_CO_RETURN_IF_ERROR(co_await source_.list(manifests, visit));
  co_return tags;
}

io::Task<Result<oci::Digest>> DistributionLayouts::resolve_tag(std::string name, std::string link) {
  HANSA_CO_RETURN_IF_ERROR(oci::Tag::parse(name));
  HANSA_CO_TRY(const std::string text, co_await source_.read(link, max_link_file));
  const auto digest = oci::Digest::parse(text);
  if (!digest) co_return make_error(ErrorCode::corrupt, source_.location(link) + " does not contain a digest");
  if (pushed_.contains(*digest)) co_return digest;
  co_return make_error(ErrorCode::not_found, "it points to " + digest->text() + ", which the repository does not have");
}

// Damage is passed over here, because the import reports it.
io::Task<std::optional<oci::Digest>> DistributionLayouts::find_never_tagged(OciLayout layout) {
  const auto tags = co_await list_links(std::string(repositories_directory) + layout.repository.text() + "/");
  if (!tags) co_return std::nullopt;
  std::set<oci::Digest> left;
  for (const auto& [digest, time] : pushed_) {
    if (!once_tagged_.contains(digest)) left.insert(digest);
  }
  for (const auto& [digest, time] : pushed_) {
    if (left.empty()) break;
    const std::string body = (co_await read_manifest(layout, digest)).value_or("");
    const auto manifest = oci::parse_manifest(guess_media_type(body), as_bytes(body));
    if (!manifest || manifest->subject) left.erase(digest);
    if (!manifest) continue;
    for (const oci::Descriptor& child : manifest->children) left.erase(child.digest);
  }
  for (const auto& [name, link] : *tags) {
    if (left.empty()) break;
    const auto current = co_await resolve_tag(name, link.path);
    if (current) left.erase(*current);
  }
  co_return left.empty() ? std::nullopt : std::optional(*left.begin());
}

io::Task<Result<std::string>> DistributionLayouts::read_index(OciLayout layout) {
  HANSA_CO_TRY(const TagLinks tags,
               co_await list_links(std::string(repositories_directory) + layout.repository.text() + "/"));
  Json rows = Json::array();
  for (const auto& [name, link] : tags) {
    const auto digest = co_await resolve_tag(name, link.path);
    if (!digest) {
      problems_->push_back(layout.path + ": the tag " + name + ": " + digest.error().message);
      continue;
    }
    pushed_[*digest] = std::max(pushed_[*digest], link.modified);
    rows.push_back({{"digest", digest->text()}, {"annotations", {{name_annotation, name}}}});
    if (const auto time = as_push_time(link.modified))
      rows.back()["annotations"][oci::push_time_annotation] = to_string(*time);
  }
  for (const auto& [digest, time] : pushed_) rows.push_back({{"digest", digest.text()}});
  co_return Json{{"manifests", std::move(rows)}}.dump();
}

io::Task<Result<std::string>> DistributionLayouts::read_manifest(OciLayout /*layout*/, oci::Digest digest) {
  HANSA_CO_TRY(auto body, co_await source_.read(data_path(digest), oci::max_manifest_size));
  if (body.contains("\"fsLayers\"") && parse_json(body).contains("fsLayers")) {
    co_return make_error(ErrorCode::unsupported, Subject::manifest,
                         "it has Docker's obsolete schema 1; convert the image with `skopeo copy --format v2s2`");
  }
  co_return co_await verified_manifest(std::move(body), digest, source_.location(data_path(digest)));
}

io::Task<Result<void>> DistributionLayouts::import_blobs(OciLayout layout, std::vector<oci::Descriptor> blobs,
                                                         std::size_t& added) {
  for (const oci::Descriptor& blob : blobs) {
    if (layers_.contains(blob.digest) || pushed_.contains(blob.digest)) continue;
    co_return make_error(ErrorCode::not_found, Subject::blob,
                         "its blob " + blob.digest.text() + " was deleted from the repository");
  }
  co_return co_await RegistryWriter::import_blobs(std::move(layout), std::move(blobs), added);
}

// Returns the names of the repositories that have manifests. No component of a name starts with '_'.
io::Task<Result<std::set<std::string>>> list_distribution_repositories(SourceTree& source,
                                                                       std::vector<std::string>& problems) {
  std::set<std::string> names;
  const SourceTree::Visit visit = [&](const SourceTree::File& file) {
    if (!file.regular) problems.push_back(source.location(file.path) + ": not a regular file; links are not followed");
    const std::string path = file.path.substr(repositories_directory.size());
    if (const std::size_t end = path.find("/_manifests/"); end != std::string::npos) names.insert(path.substr(0, end));
  };
  HANSA_CO_RETURN_IF_ERROR(co_await source.list(std::string(repositories_directory), visit));
  co_return names;
}

Error tags_in_database(const std::string& sign) {
  return make_error(
      ErrorCode::unsupported,
      "nothing was imported, because the tags in this storage may be outdated: " + sign +
          ". Harbor and GitLab keep their tags in a database, so import from the running registry: "
          "hansa import https://HOST. If the storage is that of a plain docker-registry, add --trust-tags");
}

// Harbor stores each push by its digest. In docker-registry, a deleted tag or index can leave the same trace.
io::Task<Result<void>> require_tags_in_files(ImportPorts ports, std::vector<OciLayout> layouts) {
  const auto marker = co_await ports.source.open(gitlab_database_marker);
  if (marker) co_return tags_in_database(ports.source.location(gitlab_database_marker) + " exists");
  DistributionLayouts reader(ports, /*overwrite=*/false);
  std::vector<std::string> reported_later;
  reader.report_to(reported_later);
  for (const OciLayout& layout : layouts) {
    ports.progress.begin("checking the tags of " + layout.repository.text());
    const auto image = co_await reader.find_never_tagged(layout);
    if (image) co_return tags_in_database(layout.repository.text() + "@" + image->text() + " has no trace of a tag");
  }
  co_return {};
}

io::Task<Result<void>> report_images_beside_storage(SourceTree& source, ImportReport& report) {
  const ImportOptions options{.source = source.file_on_disk("")};
  if (options.source.empty()) co_return {};
  HANSA_CO_TRY(Survey survey, co_await survey_source(source, options, report));
  survey.registries.erase("");
  for (const std::string& directory : survey.directories)
    report.problems.push_back(source.location(directory) + ": not a part of docker-registry; import it separately");
  report_other_directories(source, survey, report);
  co_await report_other_files(source, std::move(survey.files), report);
  co_return {};
}

}  // namespace

bool is_distribution_root(const std::string& directory) {
  std::error_code ignored;
  return std::filesystem::is_directory(directory + "/" + std::string(repositories_directory), ignored);
}

io::Task<Result<ImportReport>> import_distribution(ImportPorts ports, DistributionOptions options) {
  SourceTree& source = ports.source;
  DistributionLayouts access(ports, options.overwrite);
  Importer importer(access, ports.log);
  std::vector<std::string>& problems = importer.report().problems;
  access.report_to(problems);
  HANSA_CO_TRY(const auto names, co_await list_distribution_repositories(source, problems));
  if (names.empty() && problems.empty()) {
    co_return make_error(ErrorCode::not_found, source.location(std::string(repositories_directory)) +
                                                   ": no repository found; name the rootdirectory of docker-registry, "
                                                   "or the URL of a registry that has a database");
  }
  std::vector<OciLayout> layouts;
  for (const std::string& name : names) {
    const std::string path = source.location(std::string(repositories_directory) + name);
    const auto repository = oci::RepositoryName::parse(name);
    if (!repository) {
      problems.push_back(path + ": " + repository.error().message);
      continue;
    }
    layouts.push_back(
        {.path = path, .repository = *repository, .from_registry = options.collect_untagged, .guesses_times = true});
  }
  if (!options.trust_tags) {
    HANSA_CO_RETURN_IF_ERROR(co_await require_tags_in_files(ports, layouts));
    importer.report().warnings.emplace_back(
        "the tags were read from files. Harbor and GitLab keep theirs in a database, so for those registries use "
        "`hansa import https://HOST` instead");
  }
  HANSA_CO_RETURN_IF_ERROR(co_await report_images_beside_storage(source, importer.report()));
  co_await importer.run(std::move(layouts));
  co_return std::move(importer.report());
}

}  // namespace hansa::importer
