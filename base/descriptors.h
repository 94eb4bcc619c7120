/* The file descriptors of a process. */
#pragma once

/* To be called before anything is opened. Who was started without one of them (`weirctl ... >&-`)
 * would give its number to a socket or a file of data: what is printed would go there, and libuv
 * ends a process that closes it. In its place comes one that can be neither read nor written as
 * meant, so that whoever needs it says so. */
void descriptors_keep_standard(void);

/* As many descriptors as the administrator allows. By tradition a process begins with 1,024, for
 * the sake of select(), and connections alone may be more. */
void descriptors_raise_limit(void);
