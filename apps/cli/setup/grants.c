/* The key `allow`: "read orders --app billing" stands for the inline policy that `iam allow` writes. */
#include <string.h>

#include "apps/cli/iam/iam.h"
#include "apps/cli/setup/kinds.h"

const char *setup_who(struct setup *setup, const struct setup_resource *resource)
{
    return setup_format(setup, "%s/%s", setup_kinds[resource->kind]->noun, resource->name);
}

/* The words are WHO, VERB and NAME. False: the item is not of that form. */
static bool read_grant(struct setup *setup, const struct setup_resource *resource, const char *item,
                       struct setup_step *out)
{
    const char *option = NULL;
    *out = (struct setup_step){.command = "iam allow"};
    setup_word(setup, out, setup_who(setup, resource));
    for (const char *at = item; *(at += strspn(at, " ")) != '\0'; at += strcspn(at, " ")) {
        const char *word = setup_text(setup, bytes_of(at, strcspn(at, " ")));
        if (option != NULL) {
            setup_option(setup, out, option, word);
            option = NULL;
        } else if (strcmp(word, "--app") == 0 || strcmp(word, "--table") == 0) {
            option = word + 2;
        } else {
            setup_word(setup, out, word);
        }
    }
    return option == NULL && out->word_count == 3;
}

const char *setup_grant_name(struct setup *setup, const struct setup_resource *resource,
                             const char *item)
{
    struct setup_step step;
    return read_grant(setup, resource, item, &step)
               ? iam_grant_name(step.words[1], step.words[2], &setup->arena)
               : NULL;
}

/* A team's policy has its prefixes, and that of a queue over a stream has the queue's ID. */
static enum setup_kind_id grant_depends_on(const struct setup_step *step)
{
    return strcmp(step->words[1], "team") == 0   ? SETUP_TEAMS
           : strchr(step->words[2], '/') != NULL ? SETUP_QUEUES
                                                 : SETUP_NONE;
}

/* NULL: it is not known before other steps have run, or a mistake was reported. */
static const char *grant_document(struct setup *setup, struct setup_resource *resource,
                                  const struct setup_step *step)
{
    enum setup_kind_id kind = grant_depends_on(step);
    const struct setup_resource *other = setup_find(&setup->wanted[kind], "", step->words[2]);
    const char *document = NULL;
    struct program program;
    if (kind != SETUP_NONE && (setup_find(setup_found(setup, kind), "", step->words[2]) == NULL ||
                               (other != NULL && setup_changed(other, "prefix") != NULL))) {
        return NULL;
    }
    if (setup_parse(setup, resource, step, &program) &&
        iam_grant_policy(&program, step->words, &setup->arena, &document) != EXIT_CODE_OK) {
        setup->mistakes++;
    }
    return document == NULL ? NULL : setup_json(setup, bytes_of_string(document), NULL);
}

static void fold_grant(struct setup *setup, struct setup_resource *found, const char *item,
                       const char *document)
{
    struct setup_entry *stored = setup_entry(found, "inline", setup_grant_name(setup, found, item));
    if (stored != NULL && stored->value != NULL && document != NULL &&
        strcmp(stored->value, document) == 0) {
        stored->value = NULL;
        (void)setup_put_member(setup, found, "allow", item, "");
    }
}

/* What `iam allow` may have been told, if the policy's name begins with this verb; or NULL. */
static const char *guess_grant(struct setup *setup, const struct setup_entry *policy,
                               const char *verb)
{
    static const char mark[] = "arn:aws:weir:*:*:application/";
    static const char allowed[] =
        "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_.-*/";
    const char *start = iam_grant_name(verb, "", &setup->arena);
    if (strncmp(policy->member, start, strlen(start)) != 0) {
        return NULL;
    }
    char *name = (char *)(uintptr_t)setup_format(setup, "%s", policy->member + strlen(start));
    for (char *at = name; *at != '\0'; at++) {
        *at = *at == '+' ? '*' : *at == '@' ? '/' : *at;
    }
    const char *app = strcmp(verb, "read") == 0 ? strstr(policy->value, mark) : NULL;
    app = app == NULL ? "" : app + strlen(mark);
    return name[0] == '\0' || name[strspn(name, allowed)] != '\0'
               ? NULL
               : setup_format(setup, "%s %s%s%.*s", verb, name, app[0] == '\0' ? "" : " --app ",
                              (int)strspn(app, allowed), app);
}

void setup_find_grants(struct setup *setup, struct setup_resource *found)
{
    SETUP_EACH(const struct setup_entry, entry, found->entries)
    {
        for (size_t i = 0;
             strcmp(entry->key, "inline") == 0 && entry->value != NULL && iam_verb_at(i) != NULL;
             i++) {
            const char *item = guess_grant(setup, entry, iam_verb_at(i));
            struct setup_step step;
            if (item != NULL && read_grant(setup, found, item, &step)) {
                fold_grant(setup, found, item, grant_document(setup, found, &step));
            }
        }
    }
}

static size_t count_grants(struct setup *setup, const struct setup_resource *resource,
                           const char *policy)
{
    size_t count = 0;
    SETUP_EACH(const struct setup_entry, entry, resource->entries)
    {
        const char *name = strcmp(entry->key, "allow") == 0
                               ? setup_grant_name(setup, resource, entry->member)
                               : NULL;
        count += name != NULL && strcmp(name, policy) == 0;
    }
    return count;
}

bool setup_has_grant(struct setup *setup, const struct setup_resource *resource, const char *policy)
{
    return count_grants(setup, resource, policy) > 0;
}

void setup_check_grants(struct setup *setup, struct setup_resource *wanted)
{
    SETUP_EACH(const struct setup_entry, entry, wanted->entries)
    {
        struct setup_step step;
        if (strcmp(entry->key, "allow") != 0) {
            continue;
        }
        const char *name = setup_grant_name(setup, wanted, entry->member);
        unsigned line = wanted->line;
        wanted->line = entry->line; /* for the messages */
        if (name == NULL || !read_grant(setup, wanted, entry->member, &step)) {
            setup_mistake(
                setup, wanted, NULL,
                "'%s' is not a VERB and a NAME of weirctl iam allow, such as 'put orders'",
                entry->member);
        } else if (count_grants(setup, wanted, name) > 1 ||
                   setup_entry(wanted, "inline", name) != NULL) {
            setup_mistake(setup, wanted, NULL,
                          "it has '%s %s' twice, and one would replace the other", step.words[1],
                          step.words[2]);
        } else {
            const char *document = grant_document(setup, wanted, &step);
            if (grant_depends_on(&step) != SETUP_NONE) {
                setup_require(setup, wanted, NULL, grant_depends_on(&step), step.words[2]);
            }
            if (wanted->found != NULL) {
                fold_grant(setup, wanted->found, entry->member, document);
            }
        }
        wanted->line = line;
    }
    /* So that a plan shows a grant that goes by its words. */
    if (wanted->found != NULL && setup_entry(wanted, "inline", NULL) == NULL &&
        !wanted->has_mistake) {
        setup_find_grants(setup, wanted->found);
    }
}

void setup_add_grant(struct setup *setup, struct setup_resource *wanted, const char *item)
{
    (void)read_grant(setup, wanted, item, setup_step(setup, wanted, NULL, NULL));
}
