#include "extensions/mirror/content_rules.h"

#include <fmt/core.h>
#include <re2/re2.h>

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>
#include <cstring>
#include <string_view>
#include <utility>

#include "base/oci/attachment.h"
#include "base/oci/glob.h"
#include "base/oci/version.h"
#include "base/strings.h"
#include "catalog/internal_repository.h"

namespace hansa::mirror {
namespace {

constexpr std::size_t max_tag_regex_bytes = 16 << 10;
constexpr std::int64_t tag_regex_memory = 4 << 20;

// The names that zot takes for an architecture if they stand alone. Any other word is an operating system.
constexpr auto bare_architectures = std::to_array<std::string_view>(
    {"386",     "aarch64", "amd64",  "arm",      "arm64",   "armel", "armhf",   "i386",
     "loong64", "mips",    "mips64", "mips64le", "ppc",     "ppc64", "ppc64le", "riscv",
     "riscv64", "s390",    "s390x",  "sparc",    "sparc64", "wasm",  "x86-64",  "x86_64"});

Error bad_rule(std::string message) {
  return make_error(ErrorCode::invalid, Subject::config, std::move(message));
}

bool is_rule_digit(char c) {
  return c >= '0' && c <= '9';
}
bool is_rule_alphanumeric(char c) {
  return is_rule_digit(c) || (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z');
}

Platform canonical_platform(Platform platform) {
  std::string& architecture = platform.architecture;
  std::string& variant = platform.variant;
  if (platform.os == "macos") platform.os = "darwin";
  if (architecture == "i386") architecture = "386";
  if (architecture == "x86_64" || architecture == "x86-64") architecture = "amd64";
  if (architecture == "aarch64") architecture = "arm64";
  if (architecture == "armhf" || architecture == "armel") {
    variant = architecture == "armhf" ? "v7" : "v6";
    architecture = "arm";
  }
  if (variant.size() == 1 && is_rule_digit(variant[0])) variant = "v" + variant;
  const bool is_default = (architecture == "amd64" && variant == "v1") || (architecture == "arm" && variant == "v7") ||
                          (architecture == "arm64" && variant == "v8");
  if (is_default) variant.clear();
  // The fourth number of a Windows version is the patch level, which changes every month.
  if (std::ranges::count(platform.os_version, '.') == 3) platform.os_version.resize(platform.os_version.rfind('.'));
  return platform;
}

std::optional<Platform> parse_platform_entry(std::string_view entry) {
  if (entry.empty()) return Platform{};
  const std::size_t comma = std::min(entry.find(','), entry.size());
  std::vector<std::string> parts;
  for (const std::string_view part : strings::split(entry.substr(0, comma), '/')) parts.push_back(strings::lower(part));
  const auto is_word = [](const std::string& part) {
    return !part.empty() &&
           std::ranges::all_of(part, [](char c) { return is_rule_alphanumeric(c) || c == '_' || c == '-'; });
  };
  if (!std::ranges::all_of(parts, is_word)) return std::nullopt;
  if (parts.size() == 1 && std::ranges::count(bare_architectures, parts[0]) != 0) parts.insert(parts.begin(), "linux");
  parts.resize(3);
  Platform platform{.os = parts[0] == "local" ? "linux" : parts[0], .architecture = parts[1], .variant = parts[2]};
  if (comma < entry.size()) {
    const auto option = strings::split(entry.substr(comma + 1), '=');
    if (option.size() != 2) return std::nullopt;
    const std::string key = strings::lower(strings::trim(option[0], " "));
    if (key != "osver" && key != "osversion") return std::nullopt;
    platform.os_version = strings::trim(option[1], " \"");
  }
  return canonical_platform(std::move(platform));
}

// Returns null for an absent or empty expression.
Result<std::shared_ptr<const re2::RE2>> compile_tag_regex(const std::optional<std::string>& text, const char* key) {
  if (!text || text->empty()) return std::shared_ptr<const re2::RE2>();
  if (text->size() > max_tag_regex_bytes) {
    return bad_rule(fmt::format("{}: must not be longer than {} bytes", key, max_tag_regex_bytes));
  }
  re2::RE2::Options options(re2::RE2::Quiet);
  options.set_max_mem(tag_regex_memory);
  options.set_never_capture(true);
  auto expression = std::make_shared<const re2::RE2>(*text, options);
  if (expression->ok()) return expression;
  return bad_rule(std::string(key) + ": \"" + *text + "\" is not a valid regular expression: " + expression->error());
}

// Appends the alternatives of a valid pattern, each without braces. Glob::compile() has limited their number.
void expand_braces(const std::string& pattern, std::vector<std::string>& names) {
  const std::size_t open = pattern.find('{');
  if (open == std::string::npos) {
    names.push_back(pattern);
    return;
  }
  std::vector<std::string> choices(1);
  std::size_t at = open + 1;
  for (int depth = 0; at < pattern.size() && (depth > 0 || pattern[at] != '}'); ++at) {
    depth += static_cast<int>(pattern[at] == '{') - static_cast<int>(pattern[at] == '}');
    if (depth == 0 && pattern[at] == ',') {
      choices.emplace_back();
    } else {
      choices.back() += pattern[at];
    }
  }
  const std::string rest = pattern.substr(std::min(at + 1, pattern.size()));
  for (const std::string& choice : choices) expand_braces(pattern.substr(0, open) + choice + rest, names);
}

std::string join_name(std::string_view first, std::string_view second) {
  return std::string(strings::trim(std::string(first) + "/" + std::string(second), "/"));
}

bool is_at_or_below(std::string_view name, std::string_view path) {
  return !path.empty() && name.starts_with(path) && (name.size() == path.size() || name[path.size()] == '/');
}

struct ContentEntry {
  oci::Glob prefix;
  bool literal = false;  // The prefix has no wildcards.
  std::string stripped;  // What is removed from the start of the upstream's name. Empty without `stripPrefix`.
  std::string destination;
  bool no_tags = false;
  std::shared_ptr<const re2::RE2> include;
  std::shared_ptr<const re2::RE2> exclude;
  bool semver = false;
  std::size_t newest = 0;
  std::optional<PlatformFilter> platforms;

  std::string to_local(std::string_view upstream) const {
    if (upstream.starts_with(stripped)) upstream.remove_prefix(stripped.size());
    return join_name(destination, strings::trim(upstream, "/"));
  }

  // Returns the whole leading components of the local names for one alternative of the prefix, or empty text.
  std::string named_path(std::string_view pattern) const {
    const std::size_t wildcard = pattern.find_first_of("*?[\\");
    if (wildcard == std::string_view::npos) return to_local(pattern);
    std::string_view fixed = pattern.substr(0, wildcard);
    if (fixed.starts_with(stripped)) fixed.remove_prefix(stripped.size());
    const std::size_t slash = fixed.rfind('/');
    return join_name(destination, strings::trim(fixed.substr(0, slash == std::string_view::npos ? 0 : slash), "/"));
  }

  // Tries each name that to_local() could have mapped to `local`, so that the two directions always agree.
  std::optional<std::string> to_upstream(std::string_view local) const {
    if (!local.starts_with(destination)) return std::nullopt;
    const std::string rest(strings::trim(local.substr(destination.size()), "/"));
    for (const std::string& name : {join_name(stripped, rest), stripped + rest, rest}) {
      if (prefix.matches(name) && to_local(name) == local) return name;
    }
    return std::nullopt;
  }
};

Result<ContentEntry> compile_content_entry(const ContentSettings& settings) {
  ContentEntry entry;
  const std::string_view pattern = strings::trim(settings.prefix, "/");
  // zot accepts an empty prefix, which matches no repository. Neither does "-".
  auto prefix = oci::Glob::compile(pattern.empty() ? "-" : pattern);
  if (!prefix) return std::move(prefix).error().with_context("prefix");
  entry.prefix = std::move(*prefix);
  entry.literal = settings.prefix.find_first_of("*?[\\") == std::string::npos;
  if (settings.strip_prefix) entry.stripped = strings::trim(settings.prefix, "/*");
  entry.destination = strings::trim(settings.destination, "/");
  if (!entry.destination.empty() && !oci::RepositoryName::parse(entry.destination)) {
    return bad_rule("destination: \"" + settings.destination + "\" is not a valid repository name");
  }
  if (settings.strip_prefix && settings.destination == "/" && entry.literal && !settings.prefix.contains('{')) {
    return bad_rule("stripPrefix: nothing would be left of the name \"" + settings.prefix +
                    "\"; set a destination other than \"/\", or end the prefix with \"/**\"");
  }
  entry.no_tags = settings.tag_regex && settings.tag_regex->empty();
  HANSA_TRY(entry.include, compile_tag_regex(settings.tag_regex, "tags.regex"));
  HANSA_TRY(entry.exclude, compile_tag_regex(settings.tag_exclude_regex, "tags.excludeRegex"));
  entry.newest = settings.newest;
  entry.semver = settings.semver.value_or(false) || entry.newest != 0;
  if (settings.platforms) {
    auto platforms = PlatformFilter::parse(*settings.platforms);
    if (!platforms) return std::move(platforms).error().with_context("platforms");
    entry.platforms = std::move(*platforms);
  }
  return entry;
}

}  // namespace

Result<PlatformFilter> PlatformFilter::parse(const std::vector<std::string>& entries) {
  PlatformFilter filter;
  for (const std::string& entry : entries) {
    std::optional<Platform> platform = parse_platform_entry(entry);
    if (!platform) {
      return bad_rule("\"" + entry + "\" is not a platform; write os/arch or os/arch/variant, such as linux/arm64");
    }
    filter.wanted_.push_back(std::move(*platform));
  }
  return filter;
}

bool PlatformFilter::selects(const Platform& platform) const {
  const Platform child = canonical_platform(platform);
  return wanted_.empty() || std::ranges::any_of(wanted_, [&](const Platform& wanted) {
           if (wanted.os != child.os) return false;
           if (!wanted.os_version.empty() && wanted.os_version != child.os_version) return false;
           // zot fills in the architecture of its host here. The nodes of a cluster may differ in that.
           if (wanted.architecture.empty()) return true;
           return wanted.architecture == child.architecture && wanted.variant == child.variant;
         });
}

struct ContentRules::Compiled {
  std::vector<ContentEntry> entries;
  PlatformFilter platforms;
  std::vector<std::string> named_paths;
  bool has_unnamed_content = false;

  const ContentEntry* find(const oci::RepositoryName& upstream) const {
    const auto found =
        std::ranges::find_if(entries, [&](const ContentEntry& entry) { return entry.prefix.matches(upstream.text()); });
    return found == entries.end() ? nullptr : &*found;
  }
};

Result<ContentRules> ContentRules::compile(const std::vector<ContentSettings>& content,
                                           const std::vector<std::string>& platforms) {
  auto compiled = std::make_shared<Compiled>();
  auto filter = PlatformFilter::parse(platforms);
  if (!filter) return std::move(filter).error().with_context("platforms");
  compiled->platforms = std::move(*filter);
  for (std::size_t i = 0; i < content.size(); ++i) {
    auto entry = compile_content_entry(content[i]);
    if (!entry) return bad_rule(fmt::format("content[{}].{}", i, entry.error().message));
    std::vector<std::string> alternatives;
    expand_braces(entry->prefix.text(), alternatives);
    for (const std::string& pattern : alternatives) {
      std::string path = entry->named_path(pattern);
      compiled->has_unnamed_content = compiled->has_unnamed_content || path.empty();
      if (!path.empty()) compiled->named_paths.push_back(std::move(path));
    }
    compiled->entries.push_back(std::move(*entry));
  }
  ContentRules rules;
  rules.compiled_ = std::move(compiled);
  return rules;
}

std::optional<oci::RepositoryName> ContentRules::local_name(const oci::RepositoryName& upstream) const {
  if (catalog::is_internal(upstream)) return std::nullopt;
  if (!compiled_ || compiled_->entries.empty()) return upstream;
  const ContentEntry* entry = compiled_->find(upstream);
  if (entry == nullptr) return std::nullopt;
  auto name = oci::RepositoryName::parse(entry->to_local(upstream.text()));
  return name && !catalog::is_internal(*name) ? std::optional(std::move(*name)) : std::nullopt;
}

std::optional<oci::RepositoryName> ContentRules::upstream_name(const oci::RepositoryName& local) const {
  if (catalog::is_internal(local)) return std::nullopt;
  if (!compiled_ || compiled_->entries.empty()) return local;
  for (const ContentEntry& entry : compiled_->entries) {
    const std::optional<std::string> text = entry.to_upstream(local.text());
    if (!text) continue;
    if (auto name = oci::RepositoryName::parse(*text)) return std::move(*name);
  }
  return std::nullopt;
}

bool ContentRules::selects_tag(const oci::RepositoryName& upstream, const oci::Tag& tag) const {
  if (!compiled_ || compiled_->entries.empty()) return true;
  const ContentEntry* entry = compiled_->find(upstream);
  if (entry == nullptr || entry->no_tags) return false;
  if (entry->include && !re2::RE2::PartialMatch(tag.text(), *entry->include)) return false;
  if (entry->exclude && re2::RE2::PartialMatch(tag.text(), *entry->exclude)) return false;
  return !entry->semver || oci::is_version(tag.text());
}

std::vector<oci::Tag> ContentRules::select_tags(const oci::RepositoryName& upstream,
                                                const std::vector<oci::Tag>& listed) const {
  std::vector<oci::Tag> tags;
  for (const oci::Tag& tag : listed) {
    if (!oci::has_digest_form(tag) && selects_tag(upstream, tag)) tags.push_back(tag);
  }
  std::ranges::sort(tags, [](const oci::Tag& a, const oci::Tag& b) {
    const auto rank = [](const oci::Tag& tag) {
      return tag.text() == "latest" ? 2 : oci::is_version(tag.text()) ? 1 : 0;
    };
    if (rank(a) != rank(b)) return rank(a) < rank(b);
    // The numbers in other tags count by their value too, so that build-10 arrives after build-9.
    const bool differ = rank(a) == 1 && oci::compare_versions(a.text(), b.text()) != 0;
    return differ ? oci::compare_versions(a.text(), b.text()) < 0
                  : ::strverscmp(a.text().c_str(), b.text().c_str()) < 0;
  });
  const ContentEntry* entry = compiled_ ? compiled_->find(upstream) : nullptr;
  if (entry != nullptr && entry->newest != 0 && tags.size() > entry->newest) {
    tags.erase(tags.begin(), tags.end() - static_cast<std::ptrdiff_t>(entry->newest));
  }
  // These have no order, so `newest` does not count them. The tags of cosign arrive with their subjects.
  for (const oci::Tag& tag : listed) {
    if (oci::has_digest_form(tag) && !oci::has_cosign_suffix(tag.text()) && selects_tag(upstream, tag))
      tags.push_back(tag);
  }
  return tags;
}

PlatformFilter ContentRules::platforms(const oci::RepositoryName& upstream) const {
  if (!compiled_) return {};
  const ContentEntry* entry = compiled_->find(upstream);
  return entry != nullptr && entry->platforms ? *entry->platforms : compiled_->platforms;
}

std::vector<std::string> ContentRules::named_paths() const {
  return compiled_ ? compiled_->named_paths : std::vector<std::string>();
}

bool ContentRules::has_unnamed_content() const {
  return !compiled_ || compiled_->entries.empty() || compiled_->has_unnamed_content;
}

bool ContentRules::overlaps(std::string_view path) const {
  const auto meets = [path](const std::string& own) { return is_at_or_below(own, path) || is_at_or_below(path, own); };
  return has_unnamed_content() || std::ranges::any_of(compiled_->named_paths, meets);
}

bool ContentRules::lies_within(const std::vector<std::string>& paths) const {
  const auto is_covered = [&paths](const std::string& own) {
    return std::ranges::any_of(paths, [&own](const std::string& path) { return is_at_or_below(own, path); });
  };
  return !has_unnamed_content() && std::ranges::all_of(compiled_->named_paths, is_covered);
}

bool ContentRules::names(const oci::RepositoryName& local) const {
  const auto contains = [&local](const std::string& path) { return is_at_or_below(local.text(), path); };
  return compiled_ && std::ranges::any_of(compiled_->named_paths, contains);
}

bool ContentRules::has_destination_of(const oci::RepositoryName& local) const {
  const auto contains = [&local](const ContentEntry& entry) { return is_at_or_below(local.text(), entry.destination); };
  return compiled_ && std::ranges::any_of(compiled_->entries, contains);
}

bool ContentRules::selects_repository(const oci::RepositoryName& upstream) const {
  return !compiled_ || compiled_->entries.empty() || compiled_->find(upstream) != nullptr;
}

std::vector<oci::RepositoryName> ContentRules::literal_names() const {
  std::vector<oci::RepositoryName> names;
  if (!compiled_) return names;
  for (const ContentEntry& entry : compiled_->entries) {
    std::vector<std::string> texts;
    if (entry.literal) expand_braces(entry.prefix.text(), texts);
    for (const std::string& text : texts) {
      if (auto name = oci::RepositoryName::parse(text)) names.push_back(*std::move(name));
    }
  }
  std::ranges::sort(names);
  names.erase(std::ranges::unique(names).begin(), names.end());
  return names;
}

bool ContentRules::needs_catalog() const {
  return !compiled_ || compiled_->entries.empty() || !std::ranges::all_of(compiled_->entries, &ContentEntry::literal);
}

}  // namespace hansa::mirror
