#include "node/requests/peer/client_numbers.h"

#include <assert.h>

/* Numbers are handed out in rotation: requests of a closed connection may still use its number. */
uint16_t client_number_take(struct client_numbers *numbers)
{
    const bool has_free = numbers->in_use < CLIENT_NUMBERS - 1;
    do {
        numbers->last = (uint16_t)(numbers->last % (CLIENT_NUMBERS - 1) + 1);
    } while (has_free && numbers->users[numbers->last] > 0);
    numbers->in_use += numbers->users[numbers->last]++ == 0;
    return numbers->last;
}

void client_number_give_back(struct client_numbers *numbers, uint16_t number)
{
    assert(numbers->users[number] > 0);
    numbers->in_use -= --numbers->users[number] == 0;
}
