// `hansa images` tags, promotes and deletes images, and `hansa repositories` deletes repositories.
#include <fmt/core.h>

#include <algorithm>
#include <string>
#include <utility>

#include "base/io/asio/event_loops.h"
#include "base/io/http_retry.h"
#include "base/io/wait.h"
#include "base/size_text.h"
#include "extensions/images/deletion.h"
#include "extensions/images/operations.h"
#include "extensions/images/setup/commands.h"
#include "host/cli/progress_bar.h"
#include "host/server/main_thread.h"

namespace hansa::cli {
namespace {

constexpr const char* images_help =
    R"(A DIGEST may be as short as the commands print it. See docs/how-to/manage-images.md.

Examples:
  hansa images tag web/shop:build-41 stable --replace
  hansa images promote web/shop:build-41 prod/shop:1.4.0
  hansa images delete web/shop@sha256:0123456789ab --confirm)";

constexpr int max_deletion_step_retries = 30;
constexpr io::Duration deletion_retry_pause = std::chrono::seconds(2);

struct NamedImage {
  std::string repository;
  std::string reference;
  bool is_digest = false;
};

Result<NamedImage> named_image(const Call& call) {
  HANSA_RETURN_IF_ERROR(call.check_no_host("IMAGE"));
  const std::string text = call.text("IMAGE");
  const std::size_t at = text.find(text.contains('@') ? '@' : ':');
  if (at == std::string::npos)
    return make_error(ErrorCode::invalid, text + " names no image; write REPOSITORY:TAG or REPOSITORY@DIGEST");
  return NamedImage{text.substr(0, text.find_first_of(":@")), text.substr(at + 1), text[at] == '@'};
}

void print_image_copy(const answers::ImageCopy& copy, bool promotes) {
  const std::string tag = copy.tag ? copy.tag->text() : "";
  const bool dry_run = copy.dry_run;
  if (promotes) {
    print_line(fmt::format("{} {} and {} ({})", dry_run ? "would promote" : "promoted",
                           format_count(copy.manifests, "manifest", "manifests"),
                           format_count(copy.attachments, "attachment", "attachments"), format_size(copy.bytes)));
  }
  const std::string replaced = copy.replaced ? copy.replaced->text() : "";
  print_line(fmt::format("{}{} {} {}{}", copy.repository, tag.empty() ? "" : ":" + tag, dry_run ? "would have" : "has",
                         copy.digest, replaced.empty() ? "" : " instead of " + replaced));
  if (const std::uint64_t missing = copy.missing)
    print_line(fmt::format("warning: the source lacks {} of the manifests that the index lists", missing));
  if (!copy.warning.empty()) print_line("warning: " + copy.warning);
  for (const answers::SkippedAttachment& one : copy.skipped) {
    print_line(fmt::format("warning: without the refused attachment {} {}", one.digest, one.artifact_type));
  }
}

// Sets a member of `request` to a part of an argument. Fails like the server if that is not a valid name.
template <class Struct>
Result<void> set_image_field(Struct& request, FieldName field, const std::string& text) {
  return decode_request(Json{{field.text, text}}, request, {.checks_only_types = true});
}

Result<void> copy_named_image(bool promotes, Call& call) {
  using Copy = requests::ImageCopy;
  HANSA_TRY(const NamedImage image, named_image(call));
  if (promotes) HANSA_RETURN_IF_ERROR(call.check_no_host("TARGET"));
  HANSA_TRY(Copy request, call.request<Copy>());
  HANSA_RETURN_IF_ERROR(set_image_field(request, &Copy::source, image.repository));
  request.short_reference = image.reference;
  if (promotes) {
    const std::string target = call.text("TARGET");
    const std::size_t colon = target.find(':');
    HANSA_RETURN_IF_ERROR(set_image_field(request, &Copy::to_repository, target.substr(0, colon)));
    if (colon != std::string::npos) {
      HANSA_RETURN_IF_ERROR(set_image_field(request, &Copy::tag, target.substr(colon + 1)));
    } else if (!image.is_digest) {
      HANSA_RETURN_IF_ERROR(set_image_field(request, &Copy::tag, image.reference));
    }
  }
  return call.perform(operations::copy_image, request,
                      [promotes](const answers::ImageCopy& copy) { print_image_copy(copy, promotes); });
}

// A deletion that has begun outlasts a restart or an election. Its cursor makes it safe to repeat a step.
Result<answers::Deletion> send_deletion_step(Call& call, const requests::ContentDeletion& request, ProgressBar& bar) {
  for (int retries = 0;; ++retries) {
    auto step = call.ask(operations::delete_images, request);
    if (step || request.last.empty() || retries == max_deletion_step_retries) return step;
    if (!io::is_transient(step.error().code) && !is_starting(step.error())) return step;
    bar.clear();
    if (retries == 0) print_note("hansa: warning: " + step.error().message + "; trying again");
    io::asio::EventLoops loops(1);
    HANSA_RETURN_IF_ERROR(server::wait_for_result(loops.executor(0), io::sleep_for(deletion_retry_pause)));
  }
}

// `expected` is the number of manifests in the preview, or 0 for the preview itself.
Result<answers::Deletion> sum_of_deletion_steps(Call& call, requests::ContentDeletion request, std::uint64_t expected) {
  answers::Deletion sums;
  ProgressBar bar;
  while (true) {
    HANSA_TRY(const answers::Deletion step, send_deletion_step(call, request, bar));
    sums.repositories += step.repositories;
    sums.manifests += step.manifests;
    sums.tags += step.tags;
    sums.bytes += step.bytes;
    sums.dry_run = step.dry_run;
    sums.keep_content_seconds = step.keep_content_seconds;
    if (!step.warning.empty()) sums.warning = step.warning;
    for (const std::string& name : step.names) {
      if (sums.names.size() < images::max_previewed_names) sums.names.push_back(name);
    }
    if (step.next.empty()) return sums;
    request.last = step.next;
    const std::uint64_t done = sums.manifests;
    if (expected == 0) {
      bar.show(0, "checked " + format_count(done, "manifest", "manifests"));
    } else if (done >= expected) {
      bar.show(1, fmt::format("deleted {}; deleting the blobs", format_count(done, "manifest", "manifests")));
    } else {
      bar.show(static_cast<double>(done) / static_cast<double>(expected),
               fmt::format("deleted {} of {}", done, format_count(expected, "manifest", "manifests")));
    }
  }
}

// Previews the deletion that `what` names and, with --confirm, carries it out. Returns the sums of all its steps.
Result<answers::Deletion> run_deletion(Call& call, const requests::ContentDeletion& what) {
  requests::ContentDeletion dry_run = what;
  dry_run.dry_run = true;
  HANSA_TRY(answers::Deletion preview, sum_of_deletion_steps(call, std::move(dry_run), 0));
  if (!call.has("--confirm")) return preview;
  auto sums = sum_of_deletion_steps(call, what, preview.manifests);
  if (!sums) return std::move(sums).error().with_context("the deletion has stopped, and the same command resumes it");
  sums->bytes = preview.bytes;
  sums->names = preview.names;
  // A step that failed halfway has not reported its work. Of an image, a part may have stayed.
  if (preview.repositories == 0) return sums;
  sums->repositories = std::max(sums->repositories, preview.repositories);
  sums->manifests = std::max(sums->manifests, preview.manifests);
  sums->tags = std::max(sums->tags, preview.tags);
  return sums;
}

void print_deletion(const answers::Deletion& sums) {
  const bool dry_run = sums.dry_run;
  const std::uint64_t repositories = sums.repositories;
  print_line(fmt::format("{} {}{} and {} (up to {})", dry_run ? "would delete" : "deleted",
                         repositories == 0 ? "" : format_count(repositories, "repository", "repositories") + " with ",
                         format_count(sums.manifests, "manifest", "manifests"), format_count(sums.tags, "tag", "tags"),
                         format_size(sums.bytes)));
  if (!sums.names.empty()) print_line("including: " + plain_cell(sums.names));
  const std::chrono::seconds kept_for(sums.keep_content_seconds);
  print_line(kept_for.count() == 0
                 ? "This cannot be undone."
                 : "`hansa history restore` can undo this for up to " + format_duration(kept_for) + ".");
  if (!sums.warning.empty()) print_line("warning: " + sums.warning);
  if (dry_run) print_line("Nothing was deleted; add --confirm to delete.");
}

Result<void> show_deletion(Call& call, const requests::ContentDeletion& what) {
  HANSA_TRY(const answers::Deletion sums, run_deletion(call, what));
  call.print(json_of(sums), printer_of<answers::Deletion>(print_deletion));
  return {};
}

Result<void> delete_named_image(Call& call) {
  using Deletion = requests::ContentDeletion;
  HANSA_TRY(const NamedImage image, named_image(call));
  Deletion what;
  HANSA_RETURN_IF_ERROR(set_image_field(what, &Deletion::repository, image.repository));
  const FieldName reference = image.is_digest ? FieldName(&Deletion::digest) : FieldName(&Deletion::tag);
  HANSA_RETURN_IF_ERROR(set_image_field(what, reference, image.reference));
  return show_deletion(call, what);
}

Result<void> delete_with_repositories(const Handler& delete_empty, Call& call) {
  if (!call.has("--with-repositories")) return delete_empty(call);
  requests::ContentDeletion what;
  HANSA_RETURN_IF_ERROR(set_image_field(what, &requests::ContentDeletion::name_space, call.text("NAME")));
  HANSA_TRY(answers::Deletion sums, run_deletion(call, what));
  if (call.has("--purge")) sums.keep_content_seconds = 0;
  if (!call.has("--confirm") || !call.json()) call.print(json_of(sums), printer_of<answers::Deletion>(print_deletion));
  return call.has("--confirm") ? delete_empty(call) : Result<void>();
}

void print_guessed_order(const answers::PushOrder& preview) {
  const std::uint64_t guessed = preview.removed + preview.kept;
  if (guessed == 0) return print_line("no tag has a guessed time of its push");
  const auto& removed = preview.removed_tags;
  const auto& kept = preview.kept_tags;
  for (const std::string& tag : removed) print_line("remove " + tag);
  for (const std::string& tag : kept) print_line("keep " + tag);
  if (removed.size() + kept.size() < guessed) print_line("further tags are not listed");
  const char* const basis = preview.undated == 0         ? "build dates"
                            : preview.undated == guessed ? "names"
                                                         : "build dates and names";
  print_line(fmt::format("By their {}, retention removes {} of the {} unknown.", basis, preview.removed,
                         format_count(guessed, "tag whose push time is", "tags whose push times are")));
  if (preview.undated > 0) {
    print_line("warning: " + format_count(preview.undated, "tag has", "tags have") +
               " no usable build date (none, 1970, or that of another image). Such tags are ordered only by name, so "
               "the newest may be removed.");
  }
  if (preview.undated > 0 && !preview.confirmed) {
    print_line(
        "The safe way is not to confirm: a rule that keeps the last N then keeps these tags until N newer ones have "
        "been pushed.");
  }
  print_line(preview.confirmed ? "The order is confirmed, and the next garbage collection applies it."
                               : "Nothing was changed. To accept this order, add --confirm " + preview.code);
}

void add_order_verb(Command& repositories) {
  repositories.verb("order", "Preview and confirm retention for tags whose order of pushes is a guess")
      .with({argument("REPOSITORY", "Full name of the repository").field(&requests::PushOrderReview::repository),
             text_option("--confirm", "CODE", "Accept the order of the preview with this code")
                 .field(&requests::PushOrderReview::confirm)})
      .anywhere([](Call& call) -> Result<void> {
        HANSA_RETURN_IF_ERROR(call.check_no_host("REPOSITORY"));
        return call.perform(operations::review_push_order, print_guessed_order);
      });
}

void extend_namespaces_delete(Commands& commands) {
  Command& verb = *std::ranges::find(commands.find("namespaces").verbs, "delete", &Command::name);
  verb.with({flag("--with-repositories", "Delete its repositories first; without --confirm, only show them"),
             flag("--confirm", "Confirm --with-repositories")});
  verb.handler = std::bind_front(delete_with_repositories, verb.handler);
}

}  // namespace

void add_images_commands(Commands& commands) {
  extend_namespaces_delete(commands);
  const Option image = argument("IMAGE", "REPOSITORY:TAG or REPOSITORY@DIGEST");
  const Option confirm = flag("--confirm", "Delete; without it, only show a preview");
  const Options copying = {
      flag("--replace", "Move the tag if it points to another image").field(&requests::ImageCopy::replace),
      flag("--dry-run", "Change nothing").field(&requests::ImageCopy::dry_run)};
  Command& command = commands.add(Topic::images, "images", "Tag, promote and delete images").details(images_help);
  command.verb("tag", "Add a tag to an image", {image, argument("TAG", "The new tag").field(&requests::ImageCopy::tag)})
      .with(copying)
      .anywhere(std::bind_front(copy_named_image, false));
  command.verb("promote", "Copy an image with its platforms and attachments to another repository")
      .with({image, argument("TARGET", "REPOSITORY, or REPOSITORY:TAG for another tag")})
      .with({flag("--skip-refused", "Omit the attachments that a rule refuses")
                 .field(&requests::ImageCopy::skip_refused)})
      .with(copying)
      .anywhere(std::bind_front(copy_named_image, true));
  command.verb("delete", "Delete an image with its tags, platforms and attachments", {image, confirm})
      .anywhere(delete_named_image);
  commands.add(Topic::images, "repositories", "Manage repositories")
      .verb("delete", "Delete a repository with all its images and its description")
      .with({argument("REPOSITORY", "Full name of the repository").field(&requests::ContentDeletion::repository),
             confirm})
      .anywhere([](Call& call) -> Result<void> {
        HANSA_RETURN_IF_ERROR(call.check_no_host("REPOSITORY"));
        HANSA_TRY(const auto what, call.request<requests::ContentDeletion>());
        return show_deletion(call, what);
      });
  add_order_verb(commands.find("repositories"));
}

}  // namespace hansa::cli
