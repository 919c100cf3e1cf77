// A simulated node with search, and helpers that push images and run queries. See host/node/testing/fixture.h for the
// users.
#pragma once

#include <functional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "extensions/search/node_part.h"
#include "extensions/search/service.h"
#include "host/node/testing/fixture.h"

namespace hansa::search::testing {

using node::testing::descriptor;
using node::testing::digest;
using node::testing::fails_with;
using Names = std::vector<std::string>;

inline const std::string index_path = "/data/search.db";

inline node::Options with_search(node::Options options = node::testing::small_options()) {
  add_to(options);
  return options;
}

// `more` holds additional JSON members and starts with a comma.
inline std::string config(std::string_view arch, int year = 2020, std::string_view more = "") {
  return R"({"os":"linux","architecture":")" + std::string(arch) + R"(","created":")" + std::to_string(year) +
         R"(-01-01T00:00:00Z")" + std::string(more) + "}";
}

inline std::string subject(const std::string& manifest) {
  return R"(,"subject":)" + descriptor(oci::media_type::image_manifest, manifest);
}

class SearchFixture : public node::testing::Fixture {
 public:
  explicit SearchFixture(node::Options options = with_search(), std::uint64_t seed = 1)
      : Fixture(std::move(options), seed) {}

  // Pushes an image under `tag`, or by its digest if `tag` is empty. Returns the manifest.
  std::string push(std::string_view repository, std::string_view tag, const std::string& config_blob = config("amd64"),
                   const Names& layers = {"layer"}, std::string_view more = "") {
    push_blob(repository, config_blob);
    for (const std::string& layer : layers) push_blob(repository, layer);
    return put_body(repository, tag, node::testing::image(config_blob, layers, more));
  }
  std::string put_body(std::string_view repository, std::string_view tag, std::string body) {
    const auto pushed = put(repository, tag.empty() ? digest(body).text() : std::string(tag), body);
    EXPECT_TRUE(pushed) << describe(pushed.error());
    return body;
  }

  // Opens a session for `user`, and runs one query.
  template <class Method, class... Arguments>
  auto ask(Method method, Arguments... arguments) {
    const auto session = run(of(*node).open(as(user))).value();
    return run(std::invoke(method, *session, std::move(arguments)...));
  }
  Page<Repository> repositories(RepositoryQuery query = {}) { return ask(&Session::repositories, query).value(); }
  Page<Image> images(ImageQuery query = {}) { return ask(&Session::images, query).value(); }
  Result<Image> image(std::string repository, std::string reference, Detail detail = {}) {
    return ask(&Session::image, repository, reference, detail);
  }
  Repository repository(std::string name) { return ask(&Session::repository, name, Detail{}).value(); }
  Status status() { return of(*node).status(); }

  std::string user = "alice";
};

inline Names names_of(const Page<Repository>& page) {
  Names names;
  for (const Repository& repository : page.items) names.push_back(repository.name);
  return names;
}

inline Names names_of(const Page<Image>& page) {
  Names names;
  for (const Image& image : page.items) names.push_back(image.repository + ":" + image.tag);
  return names;
}

}  // namespace hansa::search::testing
