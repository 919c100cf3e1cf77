// ListService lists tags, repositories and referrers. The methods implement Registry::list_tags(), list_repositories()
// and list_referrers(), which are documented in registry.h.
//
// A long-lived snapshot would pin the store's log, so long lists are read in batches of max_page names, each from its
// own snapshot. As with separate requests, a name that is added or removed in between may or may not be listed.
//
// Thread safety: all methods may be called concurrently. The constructor's arguments must outlive the service.
#pragma once

#include "registry/consistent_reader.h"
#include "registry/lookup_cache.h"
#include "registry/manifest_loader.h"

namespace hansa::registry {

class ListService {
 public:
  // With `cache_tag_pages`, which is for single nodes, a page of tags is cached until its repository changes.
  ListService(catalog::Catalog& catalog, ConsistentReader& reader, ManifestLoader& loader, bool cache_tag_pages)
      : catalog_(catalog),
        reader_(reader),
        loader_(loader),
        cache_tag_pages_(cache_tag_pages),
        tag_pages_(catalog.changes()) {}

  io::Task<Result<NameList>> tags(auth::Access who, oci::RepositoryName repository, Page page);
  io::Task<Result<NameList>> repositories(auth::Access who, Page page);
  io::Task<Result<ReferrerList>> referrers(auth::Access who, oci::RepositoryName repository, oci::Digest subject,
                                           std::vector<std::string> types, Page page);

 private:
  struct PageKey {
    std::string after;
    std::size_t limit = 0;
    bool operator==(const PageKey&) const = default;
    friend std::size_t hash_of(const PageKey& key) { return std::hash<std::string>{}(key.after) ^ key.limit; }
  };
  struct TagList {
    NameList list;
    catalog::Revision revision = 0;  // The revision from which the first batch was read.
  };
  io::Task<Result<TagList>> read_tags(oci::RepositoryName repository, Page page);

  catalog::Catalog& catalog_;
  ConsistentReader& reader_;
  ManifestLoader& loader_;
  const bool cache_tag_pages_;
  LookupCache<PageKey, NameList, 64> tag_pages_;  // Only pages of at most max_page names are cached.
};

}  // namespace hansa::registry
