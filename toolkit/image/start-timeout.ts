/** The time that Kata gets to create a container: for the volume, the image pull and the key. @module */

/**
 * Kata's default is 60 seconds. The value must stay below kubelet's `runtimeRequestTimeout`, two
 * minutes by default. If Kata gives up first, it cancels the request, the CDH goes on pulling, and
 * kubelet's next attempt finds the image. If kubelet gives up first, Kata still creates the container.
 * Nothing removes that one, and from Kata 4.3 the agent policy then denies every further attempt.
 */
export const CREATE_CONTAINER_SECONDS = 110
